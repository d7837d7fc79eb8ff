/* Parses JSON into a struct and prints it again, by a table of its fields. */
#include "daemon/failoverctl/host/host.h"

/* Pointers to any struct are copied as bytes, which the rules of aliasing allow. */
static void *get_pointer(const void *at)
{
        void *pointer;

        memcpy((void *)&pointer, at, sizeof(pointer));
        return pointer;
}

/* Makes the pointer @at point to a new struct, and returns that. */
static void *read_struct(struct host *h, const struct field *f, const json_t *json, void *at)
{
        void *object = host_alloc(h, f->size);

        fields_read(h, f->fields, json, object);
        memcpy(at, (const void *)&object, sizeof(object));
        return object;
}

void fields_read(struct host *h, const struct field *fields, const json_t *json, void *ret)
{
        for (const struct field *f = fields; f->key; f++) {
                json_t *value = json_object_get(json, f->key);
                void *at = (char *)ret + f->offset;

                switch (f->type) {
                case FIELD_TEXT:
                        *(const char **)at = host_text(h, json_string_value(value));
                        break;
                case FIELD_FLAG:
                        *(bool *)at = json_is_true(value);
                        break;
                case FIELD_NUMBER:
                        *(int64_t *)at = json_integer_value(value);
                        break;
                case FIELD_TREE:
                        *(json_t **)at = host_keep(h, json_incref(value));
                        break;
                case FIELD_OBJECT:
                        memset(at, 0, sizeof(void *));
                        if (json_is_object(value))
                                (void)read_struct(h, f, value, at);
                        break;
                case FIELD_LIST:
                        memset(at, 0, sizeof(void *));
                        for (size_t i = 0; i < json_array_size(value); i++)
                                at = read_struct(h, f, json_array_get(value, i), at);
                        break;
                case FIELD_STRUCT:
                case FIELD_PART:
                        fields_read(h, f->fields, f->type == FIELD_PART ? json : value, at);
                        break;
                }
        }
}

/* A new value, or NULL. */
static json_t *write_field(const struct field *f, const void *at)
{
        json_auto_t *value = NULL;

        switch (f->type) {
        case FIELD_TEXT:
                return **(const char *const *)at ? json_string(*(const char *const *)at) : NULL;
        case FIELD_FLAG:
                return *(const bool *)at ? json_true() : NULL;
        case FIELD_NUMBER:
                return *(const int64_t *)at ? json_integer(*(const int64_t *)at) : NULL;
        case FIELD_TREE:
                return json_incref(*(json_t *const *)at);
        case FIELD_OBJECT:
                return get_pointer(at) ? fields_write(f->fields, get_pointer(at)) : NULL;
        case FIELD_LIST:
                value = json_array();
                while ((at = get_pointer(at)))
                        (void)json_array_append_new(value, fields_write(f->fields, at));
                return json_array_size(value) > 0 ? TAKE_PTR(value) : NULL;
        case FIELD_STRUCT:
        case FIELD_PART:
                value = fields_write(f->fields, at);
                return json_object_size(value) > 0 ? TAKE_PTR(value) : NULL;
        }
        return NULL;
}

/* jansson sets no key for NULL. Without memory, the program has ended before it could fail. */
json_t *fields_write(const struct field *fields, const void *object)
{
        json_t *json = json_object();

        for (const struct field *f = fields; f->key; f++) {
                json_auto_t *value = write_field(f, (const char *)object + f->offset);

                (void)(f->type == FIELD_PART ? json_object_update(json, value)
                                             : json_object_set(json, f->key, value));
        }
        return json;
}
