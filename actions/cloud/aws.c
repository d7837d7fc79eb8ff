/* AWS: who we are by IMDSv2; a key from the credentials, of the instance's role or of an assumed one; calls of EC2. */
#include "actions/cloud/provider.h"

#define METADATA "/latest/meta-data/"
#define ROLES METADATA "iam/security-credentials/"

/* Gives the header for what is asked next. */
static int open_metadata(struct cloud *c, const char **ret)
{
        struct call call = { .method = "PUT",
                             .url = "/latest/api/token",
                             .form = "",
                             .headers = { "X-aws-ec2-metadata-token-ttl-seconds: 300" } };

        TRY(call_metadata(c, &call));
        *ret = cloud_text(c, "X-aws-ec2-metadata-token: %.*s", (int)strcspn(call.text, "\r\n"),
                          call.text);
        return 0;
}

static int identify(struct cloud *c)
{
        const char *region = either(
                either(c->settings.region, credential(c, "AWS_REGION")),
                either(credential(c, "AWS_DEFAULT_REGION"), credential(c, "REGION")));
        const char *header;

        if (region[0])
                cloud_learn(c, "region", region);
        if (cloud_fact(c, "region")[0] && cloud_fact(c, "instance")[0])
                return 0;
        TRY(open_metadata(c, &header));
        TRY(call_learn(c, "region", METADATA "placement/region", header));
        TRY(call_learn(c, "mac", METADATA "mac", header));
        return call_learn(c, "instance",
                          cloud_text(c, METADATA "network/interfaces/macs/%s/interface-id",
                                     cloud_fact(c, "mac")),
                          header);
}

const char *aws_domain(const char *region)
{
        /* The partitions, as in botocore's partitions.json. */
        static const struct {
                const char *prefix;
                const char *domain;
        } partitions[] = {
                { "cn-", "amazonaws.com.cn" },    { "eusc-", "amazonaws.eu" },
                { "us-iso-", "c2s.ic.gov" },      { "us-isob-", "sc2s.sgov.gov" },
                { "eu-isoe-", "cloud.adc-e.uk" }, { "us-isof-", "csp.hci.ic.gov" },
        };

        for (size_t i = 0; i < sizeof(partitions) / sizeof(partitions[0]); i++)
                if (strncmp(region, partitions[i].prefix, strlen(partitions[i].prefix)) == 0)
                        return partitions[i].domain;
        return "amazonaws.com";
}

static const char *endpoint_of(struct cloud *c, const char *service)
{
        const char *region = cloud_fact(c, "region");

        return cloud_text(c, "https://%s.%s.%s", service, region, aws_domain(region));
}

static struct aws_key given_key(const struct cloud *c)
{
        return (struct aws_key){ credential(c, "AWS_ACCESS_KEY_ID"),
                                 credential(c, "AWS_SECRET_ACCESS_KEY"),
                                 credential(c, "AWS_SESSION_TOKEN") };
}

static struct aws_key key_of(const json_t *session)
{
        return (struct aws_key){
                text_at(session, "AccessKeyId"), text_at(session, "SecretAccessKey"),
                either(text_at(session, "Token"), text_at(session, "SessionToken"))
        };
}

static const char *role_to_assume(const struct cloud *c)
{
        return either(credential(c, "ROLE_ARN"), credential(c, "AWS_ROLE_ARN"));
}

static bool needs_session(const struct cloud *c)
{
        return !given_key(c).id[0] || role_to_assume(c)[0];
}

static int ask_instance_role(struct cloud *c, json_t **ret)
{
        struct call call = { 0 };
        int r = open_metadata(c, &call.headers[0]);

        cloud_learn(c, "role", ""); /* it can be replaced while the instance runs */
        if (r == 0)
                r = call_learn(c, "role", ROLES, call.headers[0]);
        call.url = cloud_text(c, ROLES "%s", cloud_fact(c, "role"));
        if (r == 0)
                r = call_metadata(c, &call);
        if (r < 0)
                return cloud_say(
                        c, r,
                        "the credentials have no key, and the instance role provides none: %s",
                        c->why);
        *ret = call.answer;
        return 0;
}

static int assume_role(struct cloud *c, struct aws_key key, json_t **ret)
{
        struct call call = {
                .url = either(credential(c, "AWS_ENDPOINT_URL_STS"), endpoint_of(c, "sts")),
                .form = cloud_text(
                        c,
                        "Action=AssumeRole&RoleArn=%s&RoleSessionName=failoverd-%.50s&Version=2011-06-15",
                        call_escape(c, role_to_assume(c)), c->settings.node),
                .is_harmless = true,
        };

        aws_sign(c, &key, "sts", &call);
        TRY(call_run(c, &call));
        *ret = at(call.answer, "AssumeRoleResult.Credentials");
        return 0;
}

static int fetch_session(struct cloud *c)
{
        json_t *session = NULL;

        if (!given_key(c).id[0])
                TRY(ask_instance_role(c, &session));
        if (role_to_assume(c)[0])
                TRY(assume_role(c, session ? key_of(session) : given_key(c), &session));
        TRY(token_take(c, key_of(session).token, seconds_until(c, text_at(session, "Expiration"))));
        cloud_learn(c, "key", key_of(session).id);
        cloud_learn(c, "secret", key_of(session).secret);
        return 0;
}

int aws_prepare(struct cloud *c)
{
        TRY(identify(c));
        return needs_session(c) ? token_refresh(c, fetch_session) : 0;
}

int aws_call(struct cloud *c, const char *action, struct call *call)
{
        struct aws_key key = given_key(c);
        int r;

        if (needs_session(c))
                key = (struct aws_key){ cloud_fact(c, "key"), cloud_fact(c, "secret"),
                                        cloud_fact(c, "token") };
        call->url = either(c->settings.endpoint, endpoint_of(c, "ec2"));
        call->form = cloud_text(c, "Action=%s&Version=2016-11-15", action);
        aws_sign(c, &key, "ec2", call);
        r = call_run(c, call);
        if (strcmp(call->code, "RequestExpired") == 0) /* also said of a session */
                token_forget(c);
        return r < 0 ? cloud_say(c, r, "%.*s: %s", (int)strcspn(action, "&"), action, c->why) : 0;
}

int aws_describe(struct cloud *c, const char *action, json_t **ret)
{
        struct call call = { .is_harmless = true };

        TRY(aws_call(c, action, &call));
        *ret = call.answer;
        return 0;
}

int aws_change(struct cloud *c, const char *action)
{
        return aws_call(c, action, &(struct call){ 0 });
}

int aws_dry_run(struct cloud *c, const char *action)
{
        struct call call = { .is_harmless = true };
        int r = aws_call(c, cloud_text(c, "%s&DryRun=true", action), &call);

        if (strcmp(call.code, "DryRunOperation") == 0)
                return 0;
        return r < 0 ? r : provider_misses(c, "result for the dry run");
}

int aws_describe_interface(struct cloud *c, json_t **ret)
{
        const char *id = cloud_fact(c, "instance");
        json_t *found = NULL;

        TRY(aws_describe(c, cloud_text(c, "DescribeNetworkInterfaces&NetworkInterfaceId.1=%s", id),
                         &found));
        found = find_by(at(found, "networkInterfaceSet"), "networkInterfaceId", id);
        if (!found)
                return provider_misses(c, id);
        *ret = found;
        return 0;
}

const char *aws_interface_metadata(struct cloud *c, const json_t *interface, const char *name)
{
        struct call call = { .url = cloud_text(c, METADATA "network/interfaces/macs/%s/%s",
                                               text_at(interface, "macAddress"), name) };

        if (!cloud_fact(c, "mac")[0] || open_metadata(c, &call.headers[0]) < 0 ||
            call_metadata(c, &call) < 0)
                return "";
        return call.text;
}
