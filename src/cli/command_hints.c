/* Knows the words that users of similar tools try. Every `serf` command in these hints is safe to
 * run as it is printed. */
#include "command_hints.h"

#include "advice.h"
#include "nearest_word.h"
#include "words.h"

static const struct {
    const char *words, *hint;
} guesses[] = {
    {"job jobs lea lead leader leaders owner",
     "\"serf status\" shows where each job runs; to start one, see \"serf help run\""},
    {"lock lease elect cron", "to run a job on one member at a time, see \"serf help run\""},
    {"drain undrain cordon uncordon maintenance",
     "to take a machine or a service out of rotation, see \"serf help maint\""},
    {"release rollback", "to install a new or an earlier version, see \"serf help deploy\""},
    {"rollout restart exec",
     "to run a handler on all members, or on one at a time, see \"serf help query\""},
    {"reload", "the agent reloads on SIGHUP, which \"systemctl reload serf\" sends"},
    {"validate config configtest check-config",
     "\"serf agent -check-config -config-dir=/etc/serf\" validates a configuration"},
    {"check checks", "\"serf status\" shows the health of the cluster and its services"},
    {"catalog svc", "\"serf services\" lists the services"},
    {"agents node nodes peers list ls alive tag",
     "\"serf members\" lists the members and their tags"},
    {"events queries", "\"serf history\" lists recent events and queries"},
    {"log logs", "\"serf monitor\" streams the agent's log"},
    {"key keyring", "\"serf keys -list\" lists the encryption keys"},
};

/* The commands that can change something, and whose names resemble harmless words. */
static const char actions[] = "agent event join keys leave maint query render run tags";

void advise_about_command(const struct command *const *commands, size_t count, const char *name)
{
    struct nearest_word nearest;
    for (size_t i = 0; i < sizeof guesses / sizeof guesses[0]; i++) {
        if (words_include(guesses[i].words, span_text(name))) {
            advise("unknown command \"%s\"; %s", name, guesses[i].hint);
            return;
        }
    }
    nearest_word_init(&nearest, span_text(name));
    nearest.risky = actions;
    for (size_t i = 0; i < count; i++)
        nearest_word_try(&nearest, span_text(commands[i]->name));
    if (nearest.found.size > 0)
        advise("unknown command \"%s\"; did you mean \"%.*s\"?", name, SPAN_PRINT(nearest.found));
    else
        advise("unknown command \"%s\"; the commands are listed above", name);
}
