/* The table of routes, and the way from a path to its handler. */
#include "daemon/api/routes.h"

#include <string.h>

#define SERVICE "/v1/services/?"

static void not_found(struct api *a, struct http_request *r, const struct form *form)
{
        (void)a;
        (void)form;
        api_reply_error(r, HTTP_NOTFOUND, "unknown path");
}

static void no_such_gossip(struct api *a, struct http_request *r)
{
        (void)a;
        api_reply_error(r, HTTP_NOTFOUND, "there is no %s", r->path);
}

static void no_v3(struct api *a, struct http_request *r)
{
        api_reply_error(
                r, HTTP_NOTFOUND,
                conf_uses_etcd(a->conf)
                        ? "failoverd does not serve etcd's v3 API; this cluster uses an external etcd: send v3 requests there"
                        : "failoverd serves etcd's v2 API only; use etcdctl 3.5 or earlier with ETCDCTL_API=2");
}

/* clang-format off */
#define BIT(method) (1U << HTTP_##method)
#define ANY         { 0, NULL }
#define GET         { BIT(GET), "GET" }
#define POST        { BIT(POST), "POST" }
#define GET_HEAD    { BIT(GET) | BIT(HEAD), "GET,HEAD" }
#define GET_OPTIONS { BIT(GET) | BIT(HEAD) | BIT(OPTIONS), "GET,HEAD,OPTIONS" }
#define GET_POST    { BIT(GET) | BIT(HEAD) | BIT(POST), "GET,HEAD,POST" }
#define GET_PUT     { BIT(GET) | BIT(PUT), "GET,PUT" }
#define GET_PUT_DEL { BIT(GET) | BIT(PUT) | BIT(DELETE), "GET,PUT,DELETE" }

#define OPEN       { DEMAND_OPEN, RIGHT_NONE }
#define MEMBERS    { DEMAND_MEMBERS, RIGHT_NONE }
#define KEYS       { DEMAND_KEYS, RIGHT_NONE }
#define ASK(who)   { DEMAND_QUESTION, RIGHT_##who }
#define ORDER(who) { DEMAND_ORDER, RIGHT_##who }
#define CLOSED     { DEMAND_UNKNOWN_METHOD, RIGHT_ADMIN }
#define UNKNOWN    { DEMAND_UNKNOWN_PATH, RIGHT_ADMIN }

#define DO(verb)  &(const enum node_order_type){ NODE_ORDER_##verb }
#define EDIT(...) &(const struct auth_resource){ __VA_ARGS__ }
/* For the default service, and for one that is named. */
#define CHECK(path, who, handler) \
        { path,         GET_OPTIONS, ASK(who), CLOSED, handler }, \
        { SERVICE path, GET_OPTIONS, ASK(who), CLOSED, handler }
/* A list in the policy, and its entries. */
#define ACCOUNTS(path, table, put) \
        { path table "/", GET,         ASK(ADMIN), ORDER(ADMIN), .auth = EDIT(table, edit_list, NULL, NULL) }, \
        { path table "+", GET_PUT_DEL, ASK(ADMIN), ORDER(ADMIN), .auth = EDIT(table, edit_show, put, edit_remove) }

const struct route routes[] = {
        { "/v2/keys+",              ANY,         KEYS,         KEYS,           .plain = api_keys },

        /* Patroni's names, for load balancers. */
        CHECK("/",                 HEALTH, .check = health_is_primary),
        CHECK("/primary",          HEALTH, .check = health_is_primary),
        CHECK("/read-write",       HEALTH, .check = health_is_primary),
        CHECK("/leader",           HEALTH, .check = health_is_leader),
        CHECK("/standby-leader",   HEALTH, .check = health_is_standby_leader),
        CHECK("/standby_leader",   HEALTH, .check = health_is_standby_leader),
        CHECK("/master",           HEALTH, .check = health_is_primary),
        CHECK("/replica",          HEALTH, .check = health_is_replica),
        CHECK("/read-only",        HEALTH, .check = health_is_read_only),
        CHECK("/health",           HEALTH, .check = health_is_up),
        CHECK("/liveness",         HEALTH, .check = health_is_alive),
        CHECK("/readiness",        HEALTH, .check = health_is_ready),
        CHECK("/sync",             HEALTH, .check = health_is_sync),
        CHECK("/synchronous",      HEALTH, .check = health_is_sync),
        CHECK("/quorum",           HEALTH, .check = health_is_quorum),
        CHECK("/async",            HEALTH, .check = health_is_async),
        CHECK("/asynchronous",     HEALTH, .check = health_is_async),
        CHECK("/read-only-sync",   HEALTH, .check = health_is_read_only_sync),
        CHECK("/read-only-synchronous", HEALTH, .check = health_is_read_only_sync),
        CHECK("/read-only-quorum", HEALTH, .check = health_is_read_only_quorum),
        CHECK("/cluster",          READ,   .service = api_cluster),
        CHECK("/history",          READ,   .service = api_history),

        /* The files of the page hold no data. */
        { "/ui+",                   GET_HEAD,    OPEN,         CLOSED,         .plain = api_page },

        { "/metrics",               GET_HEAD,    ASK(READ),    CLOSED,         .plain = api_metrics },
        { "/v1/status",             GET_HEAD,    ASK(READ),    CLOSED,         .form = api_status },
        { "/v1/live",               GET,         ASK(READ),    CLOSED,         .form = api_live },
        { "/v1/history",            GET_HEAD,    ASK(READ),    CLOSED,         .form = api_cluster_history },
        { "/v1/who-is-master",      GET_HEAD,    ASK(READ),    CLOSED,         .form = api_who_is_master },
        { "/v1/hazards",            GET_HEAD,    ASK(READ),    CLOSED,         .form = api_hazards },
        { "/v1/drain",              GET_POST,    ASK(READ),    ORDER(OPERATE), .form = api_drain },
        { "/v1/maintenance/begin",  POST,        ASK(READ),    ORDER(OPERATE), .form = api_maintenance_begin },
        { "/v1/maintenance/restart", POST,       ASK(READ),    ORDER(OPERATE), .form = api_maintenance_restart },
        { "/v1/maintenance/end",    POST,        ASK(READ),    ORDER(OPERATE), .form = api_maintenance_end },
        { "/v1/config",             GET_HEAD,    ASK(ADMIN),   CLOSED,         .plain = api_config },
        /* A trial changes nothing, and so is not audited. */
        { "/v1/config/propose",     POST,        ASK(READ),    ASK(ADMIN),     .plain = api_config_propose },
        { "/v1/config/apply",       POST,        ASK(READ),    ORDER(ADMIN),   .plain = api_config_apply },
        { "/v1/secede",             POST,        ASK(READ),    ORDER(ADMIN),   .form = api_secede },
        { "/v1/backup",             POST,        ASK(READ),    ORDER(ADMIN),   .form = api_backup },

        { SERVICE "/why-not",       GET_HEAD,    ASK(READ),    CLOSED,         .service = api_reply_why_not },
        { SERVICE "/lag",           GET_HEAD,    ASK(READ),    CLOSED,         .service = api_lag_series },
        { SERVICE "/result",        GET_HEAD,    ASK(READ),    CLOSED,         .service = api_result },
        { SERVICE "/progress",      GET_HEAD,    ASK(READ),    CLOSED,         .service = api_progress },
        { SERVICE "/switchover",    POST,        ASK(READ),    ORDER(OPERATE), .order = DO(SWITCHOVER) },
        { SERVICE "/failover",      POST,        ASK(READ),    ORDER(OPERATE), .order = DO(FAILOVER) },
        { SERVICE "/cancel",        POST,        ASK(READ),    ORDER(OPERATE), .order = DO(CANCEL) },
        { SERVICE "/pause",         POST,        ASK(READ),    ORDER(OPERATE), .order = DO(PAUSE) },
        { SERVICE "/resume",        POST,        ASK(READ),    ORDER(OPERATE), .order = DO(RESUME) },
        { SERVICE "/restart",       POST,        ASK(READ),    ORDER(OPERATE), .order = DO(RESTART) },
        { SERVICE "/clone",         POST,        ASK(READ),    ORDER(OPERATE), .order = DO(CLONE) },
        /* Bookkeeping, and so not audited: the orders of a procedure are. */
        { SERVICE "/procedure",     POST,        ASK(READ),    ASK(OPERATE),   .service = api_procedure },
        { "/v1/runner",             POST,        ASK(READ),    ASK(OPERATE),   .form = api_procedure_runner },
        { SERVICE "/lost/acknowledge", POST,     ASK(READ),    ORDER(OPERATE), .service = api_acknowledge_lost },
        { SERVICE "/promote",       POST,        ASK(READ),    ORDER(ADMIN),   .order = DO(PROMOTE) },
        { SERVICE "/remove",        POST,        ASK(READ),    ORDER(ADMIN),   .order = DO(REMOVE) },
        { SERVICE "/bootstrap",     POST,        ASK(READ),    ORDER(ADMIN),   .order = DO(BOOTSTRAP) },
        { SERVICE "/upgrade",       POST,        ASK(READ),    ORDER(ADMIN),   .order = DO(UPGRADE) },
        { SERVICE "/drill",         POST,        ASK(READ),    ORDER(ADMIN),   .service = api_drill },
        /* Settings may hold passwords, and archive_command runs as the database's user. */
        { SERVICE "/settings",      GET_HEAD,    ASK(ADMIN),   CLOSED,         .service = api_settings },
        { SERVICE "/settings/propose", POST,     ASK(READ),    ORDER(ADMIN),   .service = api_settings_propose },
        { SERVICE "/settings/apply", POST,       ASK(READ),    ORDER(ADMIN),   .service = api_settings_apply },
        { SERVICE "/survey",        GET_POST,    ASK(ADMIN),   ORDER(ADMIN),   .service = api_survey },
        { SERVICE "/survey/renew",  POST,        ASK(READ),    ASK(ADMIN),     .service = api_survey_renew },
        { SERVICE "+",              ANY,         UNKNOWN,      UNKNOWN,        .form = not_found },

        { "/v1/gossip",             GET_HEAD,    ASK(READ),    CLOSED,         .gossip = api_gossip_state },
        { "/v1/gossip/members",     GET_HEAD,    ASK(READ),    CLOSED,         .gossip = api_gossip_members },
        { "/v1/gossip/rtt",         GET_HEAD,    ASK(READ),    CLOSED,         .gossip = api_gossip_rtt },
        { "/v1/gossip/monitor",     GET_HEAD,    ASK(READ),    CLOSED,         .gossip = api_gossip_monitor },
        { "/v1/gossip/event",       POST,        ASK(READ),    ORDER(OPERATE), .gossip = api_gossip_event },
        { "/v1/gossip/query",       POST,        ASK(READ),    ORDER(OPERATE), .gossip = api_gossip_query },
        { "/v1/gossip/tags",        POST,        ASK(READ),    ORDER(OPERATE), .gossip = api_gossip_tags },
        { "/v1/gossip/join",        POST,        ASK(READ),    ORDER(ADMIN),   .gossip = api_gossip_join },
        { "/v1/gossip/leave",       POST,        ASK(READ),    ORDER(ADMIN),   .gossip = api_gossip_leave },
        { "/v1/gossip/force-leave", POST,        ASK(READ),    ORDER(ADMIN),   .gossip = api_gossip_force_leave },
        { "/v1/gossip/keys",        POST,        ASK(READ),    ORDER(ADMIN),   .gossip = api_gossip_keys },
        { "/v1/gossip+",            ANY,         UNKNOWN,      UNKNOWN,        .plain = no_such_gossip },

        { "/v1/members/",           GET,         ASK(READ),    CLOSED,         .plain = api_members_v1 },
        { "/v1/members/?/token",    GET,         ORDER(ADMIN), ORDER(ADMIN),   .member = api_member_token },
        { "/v1/members/?/promote",  POST,        ASK(READ),    ORDER(ADMIN),   .member = api_member_promote },
        { "/v1/members+",           ANY,         UNKNOWN,      UNKNOWN,        .plain = NULL },

        { "/v1/tls",                GET,         ASK(READ),    CLOSED,         .form = api_tls },
        { "/v1/tls/token",          POST,        ASK(READ),    ORDER(ADMIN),   .form = api_tls_token },
        { "/v1/tls/revoke",         POST,        ASK(READ),    ORDER(ADMIN),   .form = api_tls_revoke },
        { "/v1/tls/certificate",    POST,        ASK(READ),    ORDER(NONE),    .form = api_tls_certificate },

        { "/version",               GET,         OPEN,         CLOSED,         .plain = api_version },
        { "/v2/machines",           GET_HEAD,    MEMBERS,      CLOSED,         .plain = api_machines },
        { "/v2/members/",           ANY,         MEMBERS,      ORDER(ADMIN),   .plain = api_members_v2 },
        { "/v2/members/?/",         ANY,         MEMBERS,      ORDER(ADMIN),   .plain = api_members_v2 },
        { "/v2/members+",           ANY,         UNKNOWN,      ORDER(ADMIN),   .plain = api_members_v2 },
        { "/v2/stats/self",         GET,         ASK(READ),    CLOSED,         .plain = api_stats_self },
        { "/v2/stats/leader",       GET,         ASK(READ),    CLOSED,         .plain = api_stats_leader },
        { "/v2/stats/store",        GET,         ASK(READ),    CLOSED,         .plain = api_stats_store },
        { "/v2/stats/?",            ANY,         ASK(READ),    CLOSED,         .plain = NULL },

        { "/v1/auth/",              GET_PUT,     ASK(NONE),    ORDER(ADMIN),   .auth = EDIT(.put = edit_settings) },
        { "/v2/auth/enable/",       GET_PUT_DEL, OPEN,         ORDER(ADMIN),   .auth = EDIT(NULL, api_auth_is_enabled, edit_enable, edit_disable) },
        ACCOUNTS("/v1/auth/", "tokens",       edit_put_account),
        ACCOUNTS("/v1/auth/", "certificates", edit_put_account),
        ACCOUNTS("/v2/auth/", "users",        edit_put_account),
        ACCOUNTS("/v2/auth/", "roles",        edit_put_role),
        { "/v1/auth+",              ANY,         ASK(ADMIN),   ORDER(ADMIN),   .form = not_found },
        { "/v2/auth+",              ANY,         ASK(ADMIN),   ORDER(ADMIN),   .plain = NULL },

        { "/v3+",                   ANY,         UNKNOWN,      UNKNOWN,        .plain = no_v3 },
        { "/v1+",                   ANY,         UNKNOWN,      UNKNOWN,        .form = not_found },
        { "+",                      ANY,         UNKNOWN,      UNKNOWN,        .plain = NULL },
};
/* clang-format on */
const size_t n_routes = sizeof(routes) / sizeof(routes[0]);

static bool matches(const char *path, struct route_match *m)
{
        const char *p = m->route->pattern;

        for (; *p && *p != '+' && strcmp(p, "/") != 0; p++) {
                if (*p == '?') {
                        size_t n = strcspn(path, "/");

                        *(char *)mempcpy(m->name, path, n < NAME_SIZE ? n : 0) = '\0';
                        path += n;
                } else if (*path++ != *p) {
                        return false;
                }
        }
        if (*path != '\0' && *path != '/')
                return false;
        m->rest = path + (*path == '/');
        m->has_extra_slash = *p == '\0' && *path == '/';
        return *p == '+' || *m->rest == '\0';
}

struct route_match route_find(const char *path)
{
        struct route_match m = { .route = routes };

        while (!matches(path, &m) && m.route < &routes[n_routes - 1])
                m.route++;
        return m;
}

static bool names_service(const struct route *route)
{
        return strncmp(route->pattern, SERVICE, strlen(SERVICE)) == 0;
}

/* OPTIONS gets an empty answer, except from health checks and from a named service. */
static bool is_idle_options(const struct route_match *m, enum http_method method)
{
        return method == HTTP_OPTIONS && !names_service(m->route) &&
               (m->has_extra_slash || !(m->route->methods.mask & BIT(OPTIONS)));
}

struct demand route_demand(const struct route_match *m, enum http_method method)
{
        if (is_idle_options(m, method))
                return (struct demand)OPEN;
        return http_method_changes(method) ? m->route->change : m->route->read;
}

/* Decodes the parameters in place, so it must not run twice. Returns false after an answer. */
static bool take_form(struct http_request *r, struct form *ret)
{
        char cause[FORM_CAUSE_SIZE];

        if (form_parse(r->form, r->n_form, r->query, ret, cause) == 0)
                return true;
        api_reply_error(r, HTTP_BADREQUEST, "%s", cause);
        return false;
}

/* @t is NULL if no service is configured. */
static void call_handler(struct api *a, struct http_request *r, const struct route_match *m,
                         const struct api_target *t, struct form *form)
{
        const struct route *route = m->route;

        if (route->plain)
                route->plain(a, r);
        else if (route->form)
                route->form(a, r, form);
        else if (route->member)
                route->member(a, r, m->name);
        else if (route->gossip)
                api_gossip(a, r, route->gossip);
        else if (route->auth)
                api_auth(a, r, route->auth, m->rest);
        else if (route->order)
                api_order(a, r, *route->order, t, form);
        else if (!route->check && !route->service)
                api_reply_unknown_path(r);
        else if (!t)
                api_health_without_service(a, r, route->check);
        else if (route->service)
                route->service(a, r, t);
        else if (names_service(route) || take_form(r, form))
                api_health(a, r, route->check, t, form);
}

/* A dry run of an order is a GET, and nothing else. */
static bool refuses_method(struct http_request *r, const struct route *route,
                           const struct form *form)
{
        bool is_dry_run = (route->order || route->form == api_secede) &&
                          form_value(form, "dry_run");
        unsigned methods = is_dry_run ? BIT(GET) : route->methods.mask;

        if (!methods || methods & 1U << r->method)
                return false;
        api_reply_not_allowed(r, is_dry_run ? "GET" : route->methods.allow);
        return true;
}

void route_serve(void *api, struct http_request *r)
{
        const struct route_match m = route_find(r->path);
        const char *service = names_service(m.route) ? m.name : NULL;
        struct api_target t;
        bool has_service = api_find_service(api, service, &t);
        struct form form;

        if (is_idle_options(&m, r->method))
                api_reply_text(r, HTTP_OK, "");
        else if ((m.route->form || service) && !take_form(r, &form))
                return;
        else if (service && !has_service)
                api_reply_error(r, HTTP_NOTFOUND, API_UNKNOWN_SERVICE, service);
        else if (m.has_extra_slash)
                api_reply_unknown_path(r);
        else if (!refuses_method(r, m.route, &form))
                call_handler(api, r, &m, has_service ? &t : NULL, &form);
}
