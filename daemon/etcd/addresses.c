/* Where the endpoints with host names are. An address counts only once our etcd has answered there. */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/etcd/internal.h"
#include "election/base/words.h"
#include "system/files.h"
#include "system/json.h"

#define FILE_NAME "/etcd-addresses"

void etcd_addresses_read(const struct conf_etcd *conf, const char *dir, struct etcd_addresses *ret)
{
        json_auto_t *saved = NULL;
        char path[PATH_MAX];

        words_print(path, sizeof(path), "%s" FILE_NAME, dir);
        saved = json_load_file(path, 0, NULL);
        *ret = (struct etcd_addresses){ 0 };
        for (size_t i = 0; i < conf_etcd_count_endpoints(conf); i++) {
                char name[CONF_VALUE_MAX];

                if (conf_etcd_host_name(conf->endpoints[i], name) &&
                    address_parse(text_at(saved, conf->endpoints[i]), &ret->list[i]) == 0)
                        ret->place = strtoull(text_at(saved, "place"), NULL, 10);
        }
}

int etcd_addresses_save(const struct conf_etcd *conf, const char *dir,
                        const struct etcd_addresses *a)
{
        json_auto_t *o = json_pack("{s:o}", "place", json_sprintf("%" PRIu64, a->place));
        char path[PATH_MAX], address[ADDRESS_SIZE];
        _cleanup_(freep) char *text = NULL;
        _cleanup_(freep) char *before = NULL;

        for (size_t i = 0; i < conf_etcd_count_endpoints(conf); i++) {
                address_print(&a->list[i], address, sizeof(address));
                (void)json_object_set_new(o, conf->endpoints[i], json_string(address));
        }
        words_print(path, sizeof(path), "%s" FILE_NAME, dir);
        text = json_dumps(o, JSON_INDENT(2));
        if (!text)
                return -ENOMEM;
        return file_read(path, &before) == 0 && strcmp(before, text) == 0
                       ? 0
                       : file_write(path, text, 0600);
}

bool etcd_is_located(const struct conf_etcd *conf, const struct etcd_addresses *a, size_t endpoint)
{
        char name[CONF_VALUE_MAX];

        return a->list[endpoint].family != AF_UNSPEC ||
               !conf_etcd_host_name(conf->endpoints[endpoint], name);
}

/* Two endpoints at one address and port fail together. */
static bool is_in_use(const struct conf_etcd *conf, const struct etcd_addresses *a, size_t endpoint,
                      const struct address *address)
{
        const char *port = strrchr(conf->endpoints[endpoint], ':');

        for (size_t i = 0; i < conf_etcd_count_endpoints(conf); i++)
                if (address_equal(&a->list[i], address) &&
                    strcmp(strrchr(conf->endpoints[i], ':'), port) == 0)
                        return true;
        return false;
}

static bool has_tls(const struct conf_etcd *conf, size_t endpoint)
{
        return strncmp(conf->endpoints[endpoint], "https:", strlen("https:")) == 0;
}

/* Our etcd if @endpoint leads to it; otherwise what its name leads to, or else its old address. */
static struct etcd_sighting search(const struct etcd_search *s, size_t endpoint)
{
        const struct lookup_answer *answer = &s->answers[endpoint];
        const struct address *known = &s->proven.list[endpoint];
        struct etcd_sighting best = { .endpoint = endpoint, .address = *known };
        bool is_confirmed = answer->n == 0 || lookup_has(answer, known), works;
        struct conf_etcd conf = *s->conf;
        struct etcd_trouble trouble;

        if (s->is_ready && is_confirmed &&
            (answer->n <= 1 || etcd_probe(&conf, &s->proven, endpoint, &trouble)))
                return best; /* spares etcd a login */
        if (etcd_is_located(&conf, &s->proven, endpoint))
                s->look(&conf, s->disk, &best);
        works = best.place != 0 && best.place == s->proven.place;
        if (works && is_confirmed)
                return best;
        if (works && !has_tls(&conf, endpoint))
                conf.user = ""; /* no need to risk the password */
        if (!works && !best.has_log && known->family != AF_UNSPEC &&
            (!is_confirmed || !answer->error))
                best.place = 0; /* another etcd may have got the address */
        for (size_t i = 0; i < answer->n; i++) {
                struct etcd_sighting next = { .endpoint = endpoint, .address = answer->list[i] };

                if (address_equal(&next.address, known) ||
                    (works && is_in_use(&conf, &s->proven, endpoint, &next.address)))
                        continue;
                s->look(&conf, s->disk, &next);
                if (next.place != 0 && next.place == s->proven.place)
                        return next;
                if (!works && (best.place == 0 || next.has_log > best.has_log))
                        best = next;
        }
        return best;
}

/*
 * Ours comes first, then a restored one. A rebuilt etcd looks like a stranger, and a visit to a stranger
 * ends direct renewals (rule E8). So most endpoints must lead there, on more than the name server's word.
 */
static uint64_t choose(const struct etcd_search *s, const struct etcd_sighting *seen, size_t n)
{
        size_t most = s->proven.place != 0 ? n / 2 : 0;
        uint64_t place = s->proven.place;

        for (size_t i = 0; !s->is_ready && i < n; i++) {
                size_t votes = seen[i].has_log ? n : 0;

                if (seen[i].place == 0)
                        continue;
                if (seen[i].place == s->proven.place)
                        return seen[i].place;
                for (size_t k = 0; k < n; k++)
                        votes += seen[k].place == seen[i].place &&
                                 (s->is_starting || has_tls(s->conf, k) ||
                                  address_equal(&seen[k].address, &s->proven.list[k]));
                if (votes > most) {
                        most = votes;
                        place = seen[i].place;
                }
        }
        return place;
}

struct etcd_addresses etcd_locate(const struct etcd_search *s)
{
        struct etcd_sighting seen[CONF_ETCD_ENDPOINTS_MAX] = { 0 };
        size_t n = conf_etcd_count_endpoints(s->conf);
        struct etcd_addresses a = s->proven;

        for (size_t i = 0; i < n; i++)
                seen[i] = search(s, i);
        a.place = choose(s, seen, n);
        for (size_t i = 0; i < n; i++)
                if (a.place != 0 && seen[i].place == a.place)
                        a.list[i] = seen[i].address;
        return a;
}
