/* Takes the worst of all levels, and words the first thing that has it (see verdict.h). */
#include "verdict.h"

#include "job_findings.h"
#include "plural.h"
#include "service_findings.h"
#include "service_report.h"
#include "utf8.h"
#include "vacancies.h"

#include <stdio.h>

enum { TEXT_SIZE_MAX = 8192 };

/* Returns why the member list may be incomplete, or NULL. */
static const char *doubt_about_members(const struct diagnose_input *input)
{
    if (diagnose_lacks_cluster(input) || input->may_be_found)
        return "This agent has just started, and has met no other member";
    if (input->local.standing.kind == STANDING_JOINING || serf_awaits_failed_members(input->serf))
        return "This agent is still learning about the other members";
    return NULL;
}

/* Raises the verdict to `level`. Returns true, with `text` emptied, if that made it worse. */
static bool worsens(struct verdict *verdict, enum status_level level, struct buffer *text)
{
    if (level <= verdict->level)
        return false;
    verdict->level = level;
    buffer_reset(text);
    return true;
}

static void judge_members(struct verdict *verdict, const struct diagnose_input *input,
                          struct buffer *text)
{
    struct serf_stats stats;
    serf_stats(input->serf, &stats);
    uint32_t alive = stats.members - stats.failed - stats.left;
    uint32_t replaced = stats.failed > 0 ? vacancies_count_filled(input->serf) : 0;
    uint32_t failed = stats.failed - replaced;
    uint64_t unreachable = serf_swim_metrics(input->serf)->unreachable;
    const char *doubt = doubt_about_members(input);
    if (input->local.standing.reason == STANDING_FIRST)
        buffer_append_text(text, "This agent is alone: it has met no other member");
    else if (alive == 1)
        buffer_append_text(text, "1 member is alive");
    else
        buffer_printf(text, "All %u members are alive", alive);
    if (replaced > 0)
        buffer_printf(text, "; %u that failed %s been replaced", replaced,
                      plural(replaced, "has", "have"));
    if (doubt && worsens(verdict, LEVEL_UNKNOWN, text))
        buffer_append_text(text, doubt);
    verdict->best = verdict->level;
    if (unreachable > 0 && worsens(verdict, LEVEL_WARNING, text))
        buffer_printf(text, "%u of %u members %s unreachable", (unsigned)unreachable, alive,
                      plural(unreachable, "is", "are"));
    if (failed > 0 && worsens(verdict, LEVEL_URGENT, text))
        buffer_printf(text, "%u of %u members failed", failed, failed + alive);
}

struct verdict verdict_of(const struct diagnose_input *input, const struct findings *findings)
{
    const struct service_census *census = input->census;
    struct verdict verdict = {};
    BUFFER(text, TEXT_SIZE_MAX);
    judge_members(&verdict, input, &text);
    for (size_t i = 0; i < census->service_count; i++)
        if (worsens(&verdict, service_level(census, &census->services[i]), &text))
            service_append_trouble(&text, &census->services[i]);
    for (size_t i = 0; i < input->jobs->job_count; i++)
        if (worsens(&verdict, job_level(&input->jobs->jobs[i]), &text))
            job_append_trouble(&text, &input->jobs->jobs[i]);
    enum status_level worst = findings_any_urgent(findings) ? LEVEL_URGENT : LEVEL_WARNING;
    if (findings->count > 0 && worst > verdict.level)
        verdict.level = worst;
    verdict.is_alone =
        verdict.level == LEVEL_HEALTHY && input->local.standing.reason == STANDING_FIRST;
    struct span summary = utf8_prefix(buffer_span(&text), sizeof verdict.summary - 1);
    snprintf(verdict.summary, sizeof verdict.summary, "%.*s", SPAN_PRINT(summary));
    return verdict;
}
