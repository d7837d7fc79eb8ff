/* Signature Version 4. It is dated by the cloud's clock, so that a machine whose own is wrong can take over. */
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <time.h>

#include "actions/cloud/provider.h"
#include "election/base/memory.h"

struct digest {
        unsigned char bytes[SHA256_DIGEST_LENGTH];
};

static const char *hex(struct cloud *c, struct digest d)
{
        char text[2 * sizeof(d.bytes) + 1];

        for (size_t i = 0; i < sizeof(d.bytes); i++)
                (void)snprintf(text + 2 * i, 3, "%02x", d.bytes[i]); /* fits */
        return cloud_text(c, "%s", text);
}

static const char *hash(struct cloud *c, const char *text)
{
        struct digest d;

        if (!SHA256((const unsigned char *)text, strlen(text), d.bytes))
                memory_end(0);
        return hex(c, d);
}

static struct digest hmac(const void *key, size_t n, const char *text)
{
        struct digest d;

        if (!HMAC(EVP_sha256(), key, (int)n, (const unsigned char *)text, strlen(text), d.bytes,
                  NULL))
                memory_end(0);
        return d;
}

/* Each of @texts, which end with NULL, is signed with the signature of the one before. */
static struct digest chain(const char *secret, const char *const *texts)
{
        struct digest d = hmac(secret, strlen(secret), *texts);

        while (*++texts)
                d = hmac(d.bytes, sizeof(d.bytes), *texts);
        return d;
}

static const char *print_date(struct cloud *c)
{
        time_t seconds = cloud_seconds(c);
        char date[32] = "";
        struct tm tm;

        if (gmtime_r(&seconds, &tm))
                (void)strftime(date, sizeof(date), "%Y%m%dT%H%M%SZ", &tm); /* fits */
        return cloud_text(c, "%s", date);
}

void aws_sign(struct cloud *c, const struct aws_key *key, const char *service, struct call *call)
{
        const char *slashes = strstr(call->url, "//"), *host = slashes ? slashes + 2 : call->url;
        const char *path = strchrnul(host, '/'), *region = cloud_fact(c, "region");
        const char *date = print_date(c), *day = cloud_text(c, "%.8s", date);
        const char *scope = cloud_text(c, "%s/%s/%s/aws4_request", day, region, service);
        const char *names = key->token[0] ? "host;x-amz-date;x-amz-security-token"
                                          : "host;x-amz-date";
        const char *lines = "", *request, *text;
        struct digest signature;

        call->headers[0] = cloud_text(c, "host:%.*s", (int)(path - host), host);
        call->headers[1] = cloud_text(c, "x-amz-date:%s", date);
        call->headers[2] = key->token[0] ? cloud_text(c, "x-amz-security-token:%s", key->token)
                                         : NULL;
        for (size_t i = 0; i < 3 && call->headers[i]; i++)
                lines = cloud_text(c, "%s%s\n", lines, call->headers[i]);
        request = cloud_text(c, "POST\n%s\n\n%s\n%s\n%s", either(path, "/"), lines, names,
                             hash(c, call->form));
        text = cloud_text(c, "AWS4-HMAC-SHA256\n%s\n%s\n%s", date, scope, hash(c, request));
        signature = chain(cloud_text(c, "AWS4%s", key->secret),
                          (const char *[]){ day, region, service, "aws4_request", text, NULL });
        call->headers[3] = cloud_text(
                c,
                "Authorization: AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%s",
                key->id, scope, names, hex(c, signature));
}
