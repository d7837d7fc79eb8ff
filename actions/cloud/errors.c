/* Throttling, refusal or bad luck: the status says which, but for the codes that are listed here. */
#include "actions/cloud/cloud.h"
#include "actions/cloud/provider.h"

/* clang-format off */
static const struct {
        const char *code;
        const char *message;
} paths[] = {
        { "Errors.Error.Code",     "Errors.Error.Message" }, /* EC2 */
        { "Error.Code",            "Error.Message" },        /* STS */
        { "error.errors.0.reason", "error.message" },        /* Google */
        { "error.code",            "error.message" },        /* Hetzner, Azure */
        { "error.title",           "error.message" },        /* keystone */
        { "NeutronError.type",     "NeutronError.message" },
        { "error",                 "error_description" },    /* OAuth 2 */
        { "id",                    "message" },              /* DigitalOcean */
};

static const struct {
        const char *code;
        int error;
} exceptions[] = {
        { "RequestLimitExceeded",            -EBUSY },  /* AWS */
        { "Throttling",                      -EBUSY },
        { "RequestExpired",                  -EAGAIN },
        { "Resource.AlreadyAssociated",    -EAGAIN },
        { "InvalidAssociationID.NotFound", -EAGAIN },
        { "RouteAlreadyExists",              -EAGAIN },
        { "InvalidRoute.NotFound",         -EAGAIN },
        { "IncorrectInstanceState",          -EAGAIN },
        { "rateLimitExceeded",               -EBUSY },  /* Google */
        { "userRateLimitExceeded",           -EBUSY },
        { "resourceNotReady",                -EAGAIN },
        { "unprocessable_entity",            -EAGAIN }, /* DigitalOcean, while an event is pending */
        { "PrivateIPAddressInUse",           -EAGAIN }, /* Azure */
        { "PrivateIPAddressIsAllocated",     -EAGAIN },
        { "FloatingIPPortAlreadyAssociated", -EACCES }, /* neutron */
};
/* clang-format on */

static int error_of(const struct call *call)
{
        for (size_t i = 0; i < sizeof(exceptions) / sizeof(exceptions[0]); i++)
                if (strcmp(exceptions[i].code, call->code) == 0)
                        return exceptions[i].error;
        switch (call->status) {
        case 429:
                return -EBUSY;
        case 408: /* timeout */
        case 409: /* conflict */
        case 412: /* changed since we looked */
        case 423: /* locked */
                return -EAGAIN;
        default:
                return call->status >= 500 ? -EAGAIN : -EACCES;
        }
}

int errors_judge(struct cloud *c, struct call *call)
{
        const char *words = "", *verb;
        int r;

        for (size_t i = 0; !call->code[0] && i < sizeof(paths) / sizeof(paths[0]); i++) {
                call->code = text_at(call->answer, paths[i].code);
                if (call->code[0])
                        words = cloud_text(c, " %s: %s", call->code,
                                           text_at(call->answer, paths[i].message));
        }
        if (call->status == 401 && !call->is_metadata)
                token_forget(c);
        r = error_of(call);
        c->is_turned_down = r == -EBUSY || call->status >= 500;
        verb = r == -EBUSY ? "throttled" : r == -EACCES ? "refused" : "failed";
        return cloud_say(c, r, "%s: HTTP %ld%s", verb, call->status, words);
}
