/*
 * What the nodes agree on during a handover. It is a key among the cluster's settings in Patroni's store, because
 * that is where Patroni is resumed, and it outlasts failoverd.
 *
 * The primary must not adopt its database while a standby resumes Patroni. So each first writes what it intends, then
 * reads what the other intends, and goes on only if there is nothing. patronictl writes by compare-and-swap, and reads
 * from a quorum, so at least one of them sees the other.
 */
#include "daemon/failoverctl/patroni/internal.h"

json_t *agreement_read_store(struct handover *h)
{
        static const char *const show[] = { "show-config", NULL };
        _cleanup_(document_done) struct document d = { 0 };
        const char *text = rest_patronictl(h, show, NULL);

        if (text && yaml_read_text(&d, &(struct source){ "patronictl show-config", text }) < 0) {
                h->host->error = "Patroni's store no longer has this cluster";
                return NULL;
        }
        return TAKE_PTR(d.tree);
}

bool agreement_write(struct handover *h, json_t *patch)
{
        return rest_try_edit(h, json_pack("{s:o}", AGREEMENT, patch));
}

/* Whether the store can be read, and lacks @intention. */
static bool is_free_of(struct handover *h, const char *intention)
{
        json_auto_t *config = agreement_read_store(h);

        if (!bool_at(value_at(config, AGREEMENT), intention))
                return config != NULL;
        h->host->error = "another node has given the handover up";
        return false;
}

enum ctl_exit agreement_claim_adoption(struct handover *h)
{
        if (h->may_adopt)
                return CTL_YES;
        CTL_TRY(host_check(h->host, agreement_write(h, json_pack("{s:b}", "adopts", true)) &&
                                            is_free_of(h, "abandoned")));
        h->may_adopt = true;
        return handover_save(h);
}

static bool may_abandon(struct handover *h)
{
        const json_t *service = ctl_service_in(ctl_fetch_status_here(h->c), h->terms.service);

        if (integer_at(service, "epoch") > 0)
                return false;
        if (streq(h->primary, h->name))
                return !h->may_adopt || (service && !has_text(service, "work_here"));
        return is_free_of(h, "adopts") &&
               agreement_write(h, json_pack("{s:b}", "abandoned", true)) && is_free_of(h, "adopts");
}

bool agreement_abandon(struct handover *h)
{
        if (!may_abandon(h))
                return false;
        h->is_retreat = true;
        h->has_left = true;
        h->is_sync = !streq(h->terms.replication, "async");
        return handover_enter(h, "returning") == CTL_YES;
}
