/* Any bytes as what etcd's gateway answers: to a transaction, or as an error. For libFuzzer. */
#include <stdlib.h>
#include <string.h>

#include "daemon/etcd/internal.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n);

static void read_answer(const char *prefix, const char *text)
{
        json_auto_t *body = json_loads(text, 0, NULL);
        struct etcd_pairs pairs = { 0 };
        struct etcd_answer answer = { 0 };

        if (etcd_answer_read(prefix, body, &pairs, &answer) && answer.revision == 0)
                abort();
        for (size_t i = 0; i < answer.n_pairs; i++) {
                const struct etcd_pair *p = &answer.pairs[i];

                if (!memchr(p->key, 0, sizeof(p->key)) || p->value[p->n] != 0)
                        abort();
        }
        etcd_pairs_clear(&pairs);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
        _cleanup_(freep) char *text = must_copy(bytes, n);
        char prefix[] = "/failoverd/";
        struct etcd_trouble trouble;

        read_answer(prefix, text);
        (void)etcd_error_read(&(struct conf_etcd){ .prefix = prefix }, "https://etcd.invalid", 503,
                              text, &trouble);
        return 0;
}
