/*
 * Whether the address in "member update" looks wrong. It may be given before the machine has it, so
 * nothing here is proof: it gets a warning, with the way back.
 */
#include <curl/curl.h>
#include <string.h>

#include "daemon/failoverctl/ctl.h"

enum { CONNECT_MSEC = 1000 };

static bool is_listening(const char *place)
{
        CURL *curl = curl_easy_init();
        bool has_connected = curl && curl_easy_setopt(curl, CURLOPT_URL, place) == CURLE_OK &&
                             curl_easy_setopt(curl, CURLOPT_NOPROXY, "*") == CURLE_OK &&
                             curl_easy_setopt(curl, CURLOPT_CONNECT_ONLY, 1L) == CURLE_OK &&
                             curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)CONNECT_MSEC) ==
                                     CURLE_OK &&
                             curl_easy_perform(curl) == CURLE_OK;

        curl_easy_cleanup(curl);
        return has_connected;
}

static bool is_virtual(const json_t *status, const char *address)
{
        const json_t *service;
        size_t i;

        json_array_foreach(value_at(status, "services"), i, service)
                if (find_by(value_at(service, "vips"), "", address))
                        return true;
        return false;
}

/* NULL if nothing speaks against it. */
static const char *find_flaw(const json_t *status, const json_t *member, const char *place)
{
        char address[ADDRESS_SIZE];
        struct endpoint at;

        if (endpoint_parse(place, 0, &at) < 0 || address_flaw(&at.address))
                return NULL; /* the member refuses it */
        address_print(&at.address, address, sizeof(address));
        if (is_at(member, "address", address))
                return NULL;
        if (is_virtual(status, address))
                return "it is a virtual IP, which moves with its service";
        if (find_by(value_at(status, "members"), "address", address))
                return "it is the address of another member";
        return is_listening(place) ? NULL : "nothing answers there";
}

void ctl_warn_of_address(struct ctl *c, const json_t *listed, const char *url)
{
        const char *name = text_at(listed, "name"), *place = strstr(url, "://"), *flaw;
        const json_t *status = ctl_fetch_status(c);
        const json_t *member = find_by(value_at(status, "members"), "name", name);

        flaw = member && place ? find_flaw(status, member, place + strlen("://")) : NULL;
        if (flaw)
                fprintf(stderr,
                        "failoverctl: warning: %s may be the wrong address for %s: %s. Until %s is there, it can lose its "
                        "vote and its replication. To undo this, run \"failoverctl member update %s %s\"\n",
                        place + strlen("://"), name, flaw, name, name, text_at(listed, "peer"));
}
