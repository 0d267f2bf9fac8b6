/* Tests which tags get the space that is left. */
#include "unit_test.h"

#include "job_tags.h"
#include "tag_form.h"

#include <stdio.h>

enum { JOBS = 8 };

struct outcome {
    size_t size, titles;
};

/* Fills a form with jobs that have long names, beside a user's tag of this size. */
static struct outcome fill_beside(size_t note_size)
{
    char note[META_SIZE_MAX];
    memset(note, 'x', sizeof note);
    SCOPED(text_map_fini) struct text_map required = {}, held = {}, titles = {};
    SCOPED(tag_form_fini) struct tag_form form = {.protocol = 5};
    assert_true(text_map_set(&required, span_text("note"), span_make(note, note_size)));
    for (unsigned job = 0; job < JOBS; job++) {
        char tag[32];
        snprintf(tag, sizeof tag, JOB_TAG_PREFIX "#%08x", job);
        assert_true(text_map_set(&held, span_text(tag), span_text("running:5")));
        assert_true(text_map_set(&titles, span_text(tag),
                                 span_text("myapp.tasks.reports:send_daily_digest")));
    }
    const struct tag_sources sources = {.required = &required,
                                        .held = &held,
                                        .held_order = &(struct text_map){},
                                        .job_titles = &titles,
                                        .versions = &(struct deployed_versions){}};
    assert_true(tag_form_fill(&form, &sources));
    return (struct outcome){tag_form_size(&form), form.tags.count - required.count};
}

TEST(the_names_of_jobs_use_the_space_that_is_left_but_never_make_the_tags_large)
{
    assert_in_range(fill_beside(0).titles, 1, JOBS - 1);
    for (size_t note_size = 0; note_size <= 300; note_size++)
        assert_in_range(fill_beside(note_size).size, 1, META_SIZE_MAX);
}

TEST(tags_that_are_large_anyway_have_the_names_of_all_jobs)
{
    assert_int_equal(fill_beside(META_SIZE_MAX).titles, JOBS);
}
