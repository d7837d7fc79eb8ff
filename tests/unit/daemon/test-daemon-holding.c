/* What a service holds: each thing is asked, and nobody who may still serve is forgotten. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/executor/service.h"

struct thing {
        struct holding holding;
        const char *name;
        bool serves;
        bool is_stubborn; /* it goes only when it is killed */
        bool was_left;
        unsigned n_held;
        unsigned n_let_go;
        unsigned n_released;
};

static void held(struct holding *h)
{
        ((struct thing *)h)->n_held++;
}

static void let_go(struct holding *h, enum let_go how)
{
        struct thing *t = (struct thing *)h;

        t->n_let_go++;
        t->serves = t->is_stubborn && how != LET_GO_KILL;
}

static bool may_serve(const struct holding *h)
{
        return ((const struct thing *)h)->serves;
}

static void released(struct holding *h)
{
        ((struct thing *)h)->n_released++;
}

static int save(const struct holding *h, json_t *file)
{
        const struct thing *t = (const struct thing *)h;

        return json_object_set_new(file, t->name, json_boolean(t->serves));
}

static void load(struct holding *h, const json_t *file)
{
        struct thing *t = (struct thing *)h;

        t->serves = json_is_true(json_object_get(file, t->name));
}

static bool is_left_over(const struct holding *h)
{
        return ((const struct thing *)h)->was_left;
}

static const struct holding_kind gate = {
        .remains = "the gate may be open",
        .held = held,
        .let_go = let_go,
        .may_serve = may_serve,
        .save = save,
        .load = load,
};

static const struct holding_kind watchdog = {
        .remains = "the watchdog may be fed",
        .held = held,
        .let_go = let_go,
        .may_serve = may_serve,
        .released = released,
        .save = save,
        .load = load,
        .is_left_over = is_left_over,
};

struct fixture {
        struct service service;
        struct thing first;
        struct thing second;
};

static void set_up(struct fixture *f)
{
        *f = (struct fixture){ .first = { .name = "gate" }, .second = { .name = "watchdog" } };
        holding_add(&f->service, &gate, &f->first.holding);
        holding_add(&f->service, &watchdog, &f->second.holding);
}

static void all_hear_of_a_hold_and_of_its_end(void **state)
{
        struct fixture f;

        (void)state;
        set_up(&f);
        holdings_held(&f.service);
        holdings_released(&f.service); /* which the gate has no use for */
        assert_int_equal(f.first.n_held, 1);
        assert_int_equal(f.second.n_held, 1);
        assert_int_equal(f.second.n_released, 1);
}

static void only_what_may_serve_is_let_go_of(void **state)
{
        struct fixture f;

        (void)state;
        set_up(&f);
        f.second.serves = f.second.is_stubborn = true;
        holdings_let_go(&f.service, LET_GO_SOFTLY);
        assert_int_equal(f.first.n_let_go, 0);
        assert_int_equal(f.second.n_let_go, 1);
        assert_true(holdings_may_serve(&f.service));
        holdings_let_go(&f.service, LET_GO_KILL);
        assert_false(holdings_may_serve(&f.service));
}

static void one_that_may_serve_is_enough(void **state)
{
        struct fixture f;

        (void)state;
        set_up(&f);
        assert_false(holdings_may_serve(&f.service));
        f.first.serves = true;
        assert_true(holdings_may_serve(&f.service));
        f.first.serves = false;
        f.second.serves = true;
        assert_true(holdings_may_serve(&f.service));
}

static void what_may_serve_is_said_in_words(void **state)
{
        struct fixture f;
        char text[REASON_SIZE], small[30];

        (void)state;
        set_up(&f);
        holdings_describe(&f.service, text, sizeof(text));
        assert_string_equal(text, "");
        f.second.serves = true;
        holdings_describe(&f.service, text, sizeof(text));
        assert_string_equal(text, "the watchdog may be fed");
        f.first.serves = true;
        holdings_describe(&f.service, text, sizeof(text));
        assert_string_equal(text, "the gate may be open, and the watchdog may be fed");
        holdings_describe(&f.service, small, sizeof(small));
        assert_int_equal(strlen(small), sizeof(small) - 1);
}

static void a_successor_knows_what_each_has_saved(void **state)
{
        struct fixture before, after;
        json_t *file = json_object();

        (void)state;
        set_up(&before);
        set_up(&after);
        before.second.serves = true;
        assert_int_equal(holdings_save(&before.service, file), 0);
        holdings_load(&after.service, file);
        assert_false(after.first.serves);
        assert_true(after.second.serves);
        assert_false(holdings_are_left_over(&after.service));
        after.second.was_left = true;
        assert_true(holdings_are_left_over(&after.service));
        json_decref(file);
}

int main(void)
{
        const struct CMUnitTest tests[] = {
                cmocka_unit_test(all_hear_of_a_hold_and_of_its_end),
                cmocka_unit_test(only_what_may_serve_is_let_go_of),
                cmocka_unit_test(one_that_may_serve_is_enough),
                cmocka_unit_test(what_may_serve_is_said_in_words),
                cmocka_unit_test(a_successor_knows_what_each_has_saved),
        };

        return cmocka_run_group_tests(tests, NULL, NULL);
}
