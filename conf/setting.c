/* The options of a database as its agent is told them. */
#include <assert.h>
#include <string.h>

#include "conf/options.h"

static void read_setting(const struct conf_option *o, const void *field, struct conf_setting *ret)
{
        /* fits */
        (void)snprintf(ret->name, sizeof(ret->name), "%s%s", o->key,
                       o->type == &type_duration ? "_usec" : "");
        ret->form = CONF_NUMBER;
        if (o->type == &type_duration || o->type == &type_size) {
                ret->number = *(const uint64_t *)field;
        } else if (o->type == &type_port) {
                ret->number = *(const uint16_t *)field;
        } else if (o->type == &type_number || o->type == &type_version) {
                ret->number = *(const unsigned *)field;
        } else if (o->type == &type_bool) {
                ret->form = CONF_TRUTH;
                ret->number = *(const bool *)field;
        } else if (o->type == &type_trust) {
                ret->form = CONF_TRUTH;
                ret->number = *(const unsigned *)field != CONF_TRUST_REFUSED;
        } else if (o->type == &type_service_settings) {
                ret->form = CONF_TRUTH;
                ret->number = *(const unsigned *)field == CONF_SETTINGS_ALL;
        } else if (o->type->words) {
                ret->form = CONF_TEXT;
                ret->text = o->type->words[*(const unsigned *)field];
        } else {
                assert(o->type->print == text_print);
                ret->form = o->type == &type_command ? CONF_WORDS : CONF_TEXT;
                ret->text = *(char *const *)field;
        }
}

/* Agents written for 1.0 know only two values of trust_members, so the third has a field of its own. */
static struct conf_setting trust_warning(const void *field)
{
        return (struct conf_setting){ .name = "trust_members_warns",
                                      .form = CONF_TRUTH,
                                      .number = *(const unsigned *)field == CONF_TRUST_WARNED,
                                      .text = "" };
}

/* Likewise, an agent that does not know service_settings = safe is told false. */
static struct conf_setting safe_settings(const void *field)
{
        return (struct conf_setting){ .name = "service_settings_safe",
                                      .form = CONF_TRUTH,
                                      .number = *(const unsigned *)field == CONF_SETTINGS_SAFE,
                                      .text = "" };
}

/* Likewise, an agent that does not know sslmode = auto is told prefer. */
static void tell_sslmode(struct conf_setting setting,
                         void (*function)(const struct conf_setting *setting, void *userdata),
                         void *userdata)
{
        const struct conf_setting is_auto = { .name = "sslmode_is_auto",
                                              .form = CONF_TRUTH,
                                              .number = strcmp(setting.text, "auto") == 0,
                                              .text = "" };

        if (is_auto.number)
                setting.text = "prefer";
        function(&setting, userdata);
        function(&is_auto, userdata);
}

static void each_setting(const char *kind, const void *block,
                         void (*function)(const struct conf_setting *setting, void *userdata),
                         void *userdata)
{
        const struct conf_section *section = conf_section_find(kind);

        for (const struct conf_option *o = NULL; (o = conf_option_next(section, o));) {
                const void *field = (const char *)block + o->offset;
                struct conf_setting setting = { .text = "" };

                if (o->type->list_max > 0)
                        continue;
                read_setting(o, field, &setting);
                if (o->type == &type_sslmode || o->type == &type_mysql_sslmode)
                        tell_sslmode(setting, function, userdata);
                else
                        function(&setting, userdata);
                if (o->type == &type_trust || o->type == &type_service_settings) {
                        setting = o->type == &type_trust ? trust_warning(field)
                                                         : safe_settings(field);
                        function(&setting, userdata);
                }
        }
}

void conf_each_setting(const struct conf_database *database,
                       void (*function)(const struct conf_setting *setting, void *userdata),
                       void *userdata)
{
        each_setting(database->kind, database, function, userdata);
}

void conf_each_elastic_setting(const struct conf_elastic_ip *e,
                               void (*function)(const struct conf_setting *setting, void *userdata),
                               void *userdata)
{
        each_setting("elastic_ip", e, function, userdata);
}
