/* The files of a set-up and of a handover keep their keys, which are the names of members of structs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "daemon/failoverctl/patroni/internal.h"
#include "daemon/failoverctl/setup/internal.h"
#include "election/base/memory.h"
#include "system/files.h"
#include "tests/lib/scratch.h"

/* Every key of version 1.2, each with a value that is not left out. ' stands for ". */
/* clang-format off */
#define DATABASE \
        "{'kind':'postgres','title':'t','user':'u','data_dir':'/d','real_dir':'/r','config_file':'/c','socket':'/s'," \
        "'port':5433,'exists':true,'has_data':true,'is_running':true,'certificate':'/crt','key':'/key','ca':'/ca'," \
        "'version':15,'bin_dir':'/b','listen':'*','system_id':'7','is_standby':true,'is_mariadb':true,'has_log':true," \
        "'has_own_files':true}"
#define PROCESS \
        "'pid':9,'user':'u','cwd':'/','unit':'a.service','is_enabled':true,'program':'p','arguments':['a'],'variables':[]"

static const char setup_state[] =
        "{'plan':{'cluster':'c','service':'s','first':'a','vip':'10.0.0.9','clients':'10.0.0.0/24','sslmode':'require',"
        "'authorities':'pem','database':" DATABASE ",'members':[{'name':'a','address':'10.0.0.1','is_first':true},"
        "{'name':'b','address':'10.0.0.2','witness':true}]},"
        "'own':{'node':'b','token':'t','failure':'f','restarts':true,'moves_data':true,'keeps_data':true,"
        "'has_invited':true,'is_released':true,'is_bound':true,'is_open':true,'is_finished':true,'database':" DATABASE "}}";

static const char facts_of_database[] =
        "{'phase':'left','name':'a','token':'t','primary':'b','is_awaited':true,'step_before':3,'has_left':true,"
        "'is_sync':true,'local':{'pause':false},'config':{},'cluster':{'members':[{'name':'a','unknown':0}]},"
        "'state':{'a':1},'lines':{'b':'l'},'answers':{'/':{'status':200}},'baseline':{'b':2},'changes':{'c':3},"
        "'process':{" PROCESS ",'file':'/f'},"
        "'server':{'user':'u','data_dir':'/d','bin_dir':'/b','socket_dir':'/s','listen':'*','port':5433,"
        "'config_file':'/c','version':15,'file':'/f','pending':'p','has_citus':true},"
        "'mover':{" PROCESS ",'kind':'keepalived','vips':[{'address':'10.0.0.9','prefix':32,'interface':'e','label':'l'}]},"
        "'terms':{'service':'s','port':5433,'data_dir':'/d','replication':'sync','any':true,'count':1,'max_loss':8,"
        "'etcd_prefix':'/p/','vips':[{'address':'10.0.0.9','prefix':24}],'members':[{'name':'a','host':'h','witness':true}]}}";

/* Version 1.2 takes even an empty "server" or "mover" for one that exists. */
static const char facts_of_witness[] = "{'phase':'leaving','name':'w','token':'t','terms':{'service':'s'}}";
/* clang-format on */

static void copy_setup(struct host *host, const char *path)
{
        struct setup s = setup_empty(host);

        assert_true(setup_load(&s));
        assert_int_equal(file_remove(path), 0);
        assert_int_equal(setup_save(&s), CTL_YES);
}

static void copy_handover(struct host *host, const char *path)
{
        struct handover h;

        handover_init(&h, host);
        assert_true(handover_load(&h));
        assert_int_equal(file_remove(path), 0);
        assert_int_equal(handover_save(&h), CTL_YES);
}

static void assert_kept(const char *name, void (*copy)(struct host *host, const char *path),
                        const char *stored)
{
        struct ctl c = { 0 };
        _cleanup_(host_done) struct host host = { .c = &c, .error = "" };
        _cleanup_(freep) char *text = must_copy(stored, strlen(stored));
        json_auto_t *before = NULL, *after = NULL;
        char dir[SCRATCH_PATH_SIZE];
        const char *path;

        assert_int_equal(scratch_new(dir), 0);
        c.options.config = host_print(&host, "%s/failoverd.conf", dir);
        path = host_print(&host, "%s/%s", dir, name);
        for (char *quote; (quote = strchr(text, '\''));)
                *quote = '"';
        before = json_loads(text, 0, NULL);
        assert_int_equal(host_write_json(&c, path, json_incref(before)), CTL_YES);
        copy(&host, path);
        after = json_load_file(path, 0, NULL);
        scratch_remove(dir);
        assert_true(json_equal(before, after));
}

static void setup_keeps_every_key(void **state)
{
        (void)state;
        assert_kept("setup.state", copy_setup, setup_state);
}

static void handover_keeps_every_key(void **state)
{
        (void)state;
        assert_kept("patroni/handover.json", copy_handover, facts_of_database);
}

static void witness_gets_no_further_keys(void **state)
{
        (void)state;
        assert_kept("patroni/handover.json", copy_handover, facts_of_witness);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(setup_keeps_every_key),
                cmocka_unit_test(handover_keeps_every_key),
                cmocka_unit_test(witness_gets_no_further_keys),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
