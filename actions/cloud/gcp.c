/* Google Cloud: who we are, a token of the instance's service account or for a key, and operations. */
#include <openssl/pem.h>

#include "actions/cloud/provider.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"

#define METADATA "/computeMetadata/v1/"
#define FLAVOR "Metadata-Flavor: Google"

enum { SIGNATURE_MAX = 1024, ASSERTION_LIFETIME_SEC = 3600 };

static const char *base64url(struct cloud *c, const void *bytes, size_t n)
{
        _cleanup_(freep) char *text = must_alloc(n / 3 + 2, 4);

        (void)EVP_EncodeBlock((unsigned char *)text, bytes, (int)n); /* returns the length */
        for (char *s = text; (s = strpbrk(s, "+/"));)
                *s = *s == '+' ? '-' : '_';
        return cloud_text(c, "%.*s", (int)strcspn(text, "="), text);
}

static const char *encode(struct cloud *c, json_t *object)
{
        _cleanup_(freep) char *text = json_dumps(cloud_keep(c, object), JSON_COMPACT);

        return base64url(c, text, strlen(text));
}

/* @text with its signature, or NULL if the key is none. */
static const char *sign(struct cloud *c, const char *text)
{
        BIO *pem = BIO_new_mem_buf(credential(c, "private_key"), -1);
        EVP_PKEY *key = pem ? PEM_read_bio_PrivateKey(pem, NULL, NULL, "") : NULL;
        EVP_MD_CTX *context = EVP_MD_CTX_new();
        unsigned char signature[SIGNATURE_MAX];
        size_t n = sizeof(signature);
        bool ok = key && context &&
                  EVP_DigestSignInit(context, NULL, EVP_sha256(), NULL, key) == 1 &&
                  EVP_DigestSign(context, signature, &n, (const unsigned char *)text,
                                 strlen(text)) == 1;

        EVP_MD_CTX_free(context);
        EVP_PKEY_free(key);
        BIO_free_all(pem);
        return ok ? cloud_text(c, "%s.%s", text, base64url(c, signature, n)) : NULL;
}

/* RFC 7523 */
static int ask_with_key(struct cloud *c, struct call *call)
{
        const char *url = credential(c, "token_uri"), *assertion;
        json_int_t now = cloud_seconds(c);
        json_t *header = json_pack("{s:s, s:s}", "alg", "RS256", "typ", "JWT");
        json_t *claims = json_pack("{s:s, s:s, s:s, s:I, s:I}", "iss",
                                   credential(c, "client_email"), "aud", url, "scope",
                                   "https://www.googleapis.com/auth/compute", "iat", now, "exp",
                                   now + ASSERTION_LIFETIME_SEC);

        assertion = sign(c, cloud_text(c, "%s.%s", encode(c, header), encode(c, claims)));
        if (!assertion || !url[0])
                return cloud_say(
                        c, -EACCES,
                        "the credentials are not a service account key with private_key and token_uri");
        *call = (struct call){ .url = url, .is_harmless = true };
        call->form = cloud_text(c, "grant_type=%s&assertion=%s",
                                call_escape(c, "urn:ietf:params:oauth:grant-type:jwt-bearer"),
                                assertion);
        return call_run(c, call);
}

static int fetch_token(struct cloud *c)
{
        struct call call = { .url = METADATA "instance/service-accounts/default/token",
                             .headers = { FLAVOR } };

        TRY(credential(c, "type")[0] ? ask_with_key(c, &call) : call_metadata(c, &call));
        return token_take(c, text_at(call.answer, "access_token"),
                          number_at(call.answer, "expires_in"));
}

static int identify(struct cloud *c)
{
        TRY(call_learn(c, "project", METADATA "project/project-id", FLAVOR));
        TRY(call_learn(c, "zone", METADATA "instance/zone", FLAVOR));
        TRY(call_learn(c, "name", METADATA "instance/name", FLAVOR));
        cloud_learn(c, "instance",
                    cloud_text(c, "projects/%s/zones/%s/instances/%s", cloud_fact(c, "project"),
                               last_part(cloud_fact(c, "zone")), cloud_fact(c, "name")));
        return 0;
}

int gcp_prepare(struct cloud *c)
{
        if (!cloud_fact(c, "instance")[0])
                TRY(identify(c));
        return token_refresh(c, fetch_token);
}

const char *gcp_name(const char *link)
{
        const char *name = strstr(link, "projects/");

        return name ? name : "";
}

const char *gcp_in_project(struct cloud *c, const char *rest)
{
        const char *instance = cloud_fact(c, "instance"), *end = strstr(instance, "/zones/");

        return cloud_text(c, "/%.*s/%s", end ? (int)(end - instance) : 0, instance, rest);
}

int gcp_get_instance(struct cloud *c, json_t **ret)
{
        struct call call = { .url = cloud_text(c, "/%s", cloud_fact(c, "instance")) };

        TRY(call_api(c, &call));
        if (!at(call.answer, "networkInterfaces.0.network"))
                return provider_misses(c, "network interface");
        *ret = call.answer;
        return 0;
}

int gcp_change(struct cloud *c, struct call *call)
{
        struct operation operation = { .status = "status",
                                       .succeeded = "DONE",
                                       .error = "error.errors.0.message" };

        TRY(call_api(c, call));
        operation.url = cloud_text(c, "/%s", gcp_name(text_at(call->answer, "selfLink")));
        return provider_await(c, &operation, call->answer);
}
