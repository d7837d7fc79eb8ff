/* Values as the API writes them in JSON. */
#include "daemon/api/internal.h"
#include "system/clock.h"

json_t *api_json_string(const char *s)
{
        json_t *string = s ? json_string(s) : json_null();

        return string ? string : json_string("(not UTF-8)");
}

json_t *api_json_u64(uint64_t n)
{
        return json_integer((json_int_t)(n > INT64_MAX ? INT64_MAX : n));
}

json_t *api_json_msec(usec_t length)
{
        return api_json_u64(length / USEC_PER_MSEC);
}

json_t *api_json_lsn(const struct failover_position *p)
{
        char text[POSITION_TEXT_SIZE];

        position_print(p, text);
        return text[0] ? json_string(text) : json_null();
}

json_t *api_json_gtids(const struct gtid_set *s)
{
        char text[GTID_TEXT_SIZE];

        gtid_print(s, text, sizeof(text));
        return json_string(text);
}

json_t *api_json_timeline(const struct failover_position *p)
{
        return api_json_u64(p->timeline);
}

json_t *api_json_address(const struct address *a)
{
        char text[ADDRESS_SIZE];

        address_print(a, text, sizeof(text));
        return json_string(text);
}

json_t *api_json_time(uint64_t wall)
{
        char text[WALL_TEXT_SIZE];

        return json_string(clock_print_wall(wall, text));
}
