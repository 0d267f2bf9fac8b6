/* The process and the local agent of a simulated command (see world_command.h). */
#include "world_command.h"

#include "command_deploy.h"
#include "coroutine.h"
#include "loop.h"
#include "member_list_state.h"
#include "rpc_client.h"
#include "stop_signals.h"

#include <assert.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/random.h>
#include <time.h>

#define OPERATOR_MEMBER "operator"

enum { WORDS_MAX = 16, INBOX_MAX = 128, MESSAGE_SIZE_MAX = 8192, SEQ_BITS = 32 };

struct kept_text {
    struct kept_text *next;
    uint8_t bytes[];
};

struct rpc_client {
    struct rpc_client *next;
    uint64_t number, seq;
    uint64_t agent;          /* the `agent_starts` of the host when it connected */
    uint64_t query_deadline; /* of the last query */
    enum rpc_client_failure failure;
    rpc_client_record *on_record;
    void *context;
    struct span held_key, held_value;
    struct buffer answer;
    struct packet *inbox; /* owned */
    size_t received, taken;
};

static struct world_command *current; /* whose code is running, or NULL */

static struct span keep(struct span text)
{
    struct kept_text *kept = malloc(sizeof *kept + text.size);
    assert(kept);
    kept->next = current->shell->texts;
    current->shell->texts = kept;
    return span_make(memcpy(kept->bytes, text.data, text.size), text.size);
}

/* --- the process --- */

static void sleep_until(uint64_t time)
{
    current->wakes_at = time;
    if (!current->is_killed)
        coroutine_pause();
}

/* Declares and begins the function that the linker puts in the place of `name`. */
#define REPLACE(type, name, ...)                                                                   \
    typeof(name) __wrap_##name, __real_##name;                                                     \
    type __wrap_##name(__VA_ARGS__)

REPLACE(uint64_t, loop_now, void)
{
    return current->shell->world->now;
}

REPLACE(int, clock_gettime, clockid_t clock, struct timespec *time)
{
    if (!current)
        return __real_clock_gettime(clock, time);
    assert(clock == CLOCK_REALTIME);
    uint64_t ms = world_unix_ms(current->shell->world);
    *time = (struct timespec){.tv_sec = (time_t)(ms / 1000),
                              .tv_nsec = (long)(ms % 1000 * NANOSECONDS_PER_MS)};
    return 0;
}

REPLACE(int, poll, struct pollfd *descriptors, nfds_t count, int milliseconds)
{
    if (!current)
        return __real_poll(descriptors, count, milliseconds);
    if (milliseconds > 0)
        sleep_until(current->shell->world->now + (uint64_t)milliseconds * NANOSECONDS_PER_MS);
    return 0;
}

REPLACE(ssize_t, getrandom, void *bytes, size_t size, unsigned flags)
{
    if (!current)
        return __real_getrandom(bytes, size, flags);
    for (size_t i = 0; i < size; i++)
        ((uint8_t *)bytes)[i] = (uint8_t)world_draw(current->shell->world, UINT8_MAX + 1);
    return (ssize_t)size;
}

REPLACE(int, sigaction, int number, const struct sigaction *action, struct sigaction *before)
{
    if (!current || !action)
        return __real_sigaction(number, action, before);
    if (number == SIGINT)
        current->catches_signals = action->sa_handler != SIG_DFL;
    return 0;
}

static ssize_t take_output(void *cookie, const char *bytes, size_t size)
{
    struct world_command *command = cookie;
    for (size_t i = 0; i < size && !command->is_killed; i++) {
        if (bytes[i] != '\n') {
            buffer_append_u8(&command->unfinished_line, (uint8_t)bytes[i]);
            continue;
        }
        command->shell->on_line(&command->pipeline, buffer_span(&command->unfinished_line));
        buffer_reset(&command->unfinished_line);
    }
    return (ssize_t)size;
}

/* --- requests to the local agent --- */

static void write_member(struct buffer *out, struct span name, enum member_status status,
                         struct span tags)
{
    const struct rpc_member member = {
        .name = name, .status = span_text(member_status_name(status)), .tags = tags};
    msgpack_write_structure(out, &rpc_member_structure, MSGPACK_RPC, &member);
}

/* It makes no difference which member has the tag of a deploy, so this one has them all. */
static void write_operator(struct buffer *out)
{
    const struct rpc_client *first = current->shell->connections;
    uint32_t count = 0;
    BUFFER(tags, MESSAGE_SIZE_MAX);
    for (const struct rpc_client *client = first; client; client = client->next)
        count += client->held_key.size > 0;
    msgpack_write_map(&tags, count);
    for (const struct rpc_client *client = first; client; client = client->next)
        if (client->held_key.size > 0) {
            msgpack_write_string(&tags, client->held_key);
            msgpack_write_string(&tags, client->held_value);
        }
    write_member(out, span_text(OPERATOR_MEMBER), STATUS_ALIVE, buffer_span(&tags));
}

static void list_members(struct buffer *out)
{
    const struct world *world = current->shell->world;
    struct member_view member;
    uint32_t count = 1;
    for (uint32_t position = 0; world_next_member(world, current->host, &position, &member);)
        count++;
    msgpack_write_map(out, 1);
    msgpack_write_string_text(out, "Members");
    msgpack_write_array(out, count);
    for (uint32_t position = 0; world_next_member(world, current->host, &position, &member);)
        write_member(out, member.name, member.status, span_from(member.meta, 1));
    write_operator(out);
}

static void write_stats(struct buffer *out)
{
    const struct machine *host = current->host;
    bool has_joined = !host || machine_has_joined(host);
    msgpack_write_map(out, 1);
    msgpack_write_string_text(out, "agent");
    msgpack_write_map(out, 2);
    msgpack_write_string_text(out, "name");
    msgpack_write_string_text(out, host ? host->name : OPERATOR_MEMBER);
    msgpack_write_string_text(out, MEMBER_LIST_STATE_KEY);
    msgpack_write_string_text(out,
                              has_joined ? "" : member_list_state_name(MEMBER_LIST_NOT_JOINED));
}

static void hold_tag(struct rpc_client *client, const struct rpc_tags *request)
{
    struct rpc_walker walker;
    if (!rpc_map_open(&walker, keep(request->tags)) ||
        !rpc_map_next(&walker, &client->held_key, &client->held_value))
        abort();
}

static void send_query(struct rpc_client *client, const struct rpc_query *query)
{
    struct world *world = current->shell->world;
    struct packet packet = {.kind = PACKET_POLL,
                            .pipeline = &current->pipeline,
                            .query = client->number << SEQ_BITS | client->seq,
                            .name = span_text(SERF_PING_QUERY),
                            .timeout = (uint64_t)query->timeout};
    struct rpc_walker walker;
    if (!rpc_read(keep(query->turn), &turn_request_structure, &packet.request) ||
        !rpc_list_open(&walker, query->filter_nodes))
        abort();
    if (packet.request.note.size > 0 || packet.request.failed.size > 0)
        return; /* These are only for the history. */
    if (!span_equal(query->name, packet.name)) {
        packet.kind = PACKET_START;
        packet.name = keep(query->name);
        packet.payload = keep(query->payload);
    }
    client->query_deadline = world->now + packet.timeout;
    for (struct span name; rpc_list_next(&walker, &name);) {
        packet.machine = world_find_machine(world, name);
        world_send(world, &packet);
    }
}

/* --- the RPC client --- */

static bool is_connected(struct rpc_client *client, struct buffer *error)
{
    const struct machine *host = current->host;
    bool is_lost = current->is_killed ||
                   (host && (!machine_is_up(host) || host->agent_starts != client->agent));
    client->failure = is_lost ? RPC_CLIENT_LOST : RPC_CLIENT_GOOD;
    return !is_lost || buffer_refuse(error, "EOF");
}

REPLACE(struct rpc_client *, rpc_client_open_until, const char *address, const char *auth_key,
        uint64_t deadline, struct rpc_open_failure *failure, struct buffer *error,
        struct buffer *advice)
{
    struct world_shell *shell = current->shell;
    struct rpc_client *client = malloc(sizeof *client);
    struct packet *inbox = malloc(INBOX_MAX * sizeof *inbox);
    (void)address, (void)auth_key, (void)deadline, (void)failure, (void)error, (void)advice;
    assert(client && inbox);
    *client = (struct rpc_client){.next = shell->connections,
                                  .number = ++shell->connection_count,
                                  .agent = current->host ? current->host->agent_starts : 0,
                                  .inbox = inbox};
    buffer_init(&client->answer, MESSAGE_SIZE_MAX);
    shell->connections = client;
    sleep_until(0); /* so that things can happen between a decision and the query that follows */
    return client;
}

REPLACE(void, rpc_client_free, struct rpc_client *client)
{
    struct rpc_client **link = &current->shell->connections;
    if (!client)
        return;
    while (*link != client)
        link = &(*link)->next;
    *link = client->next;
    buffer_fini(&client->answer);
    free(client->inbox);
    free(client);
}

REPLACE(void, rpc_client_on_record, struct rpc_client *client, rpc_client_record *callback,
        void *context)
{
    client->on_record = callback;
    client->context = context;
}

REPLACE(enum rpc_client_failure, rpc_client_failure, const struct rpc_client *client)
{
    return client->failure;
}

REPLACE(uint64_t, rpc_client_seq, const struct rpc_client *client)
{
    return client->seq;
}

REPLACE(bool, rpc_client_call, struct rpc_client *client, enum rpc_command command,
        const void *body, uint64_t timeout, struct span *answer, struct buffer *error)
{
    (void)timeout;
    if (!is_connected(client, error))
        return false;
    client->seq++;
    buffer_reset(&client->answer);
    if (command == RPC_MEMBERS)
        list_members(&client->answer);
    else if (command == RPC_STATS)
        write_stats(&client->answer);
    else if (command == RPC_TAGS)
        hold_tag(client, body);
    else if (command == RPC_QUERY)
        send_query(client, body);
    else
        abort();
    assert(!client->answer.failed);
    if (answer)
        *answer = buffer_span(&client->answer);
    return true;
}

static void deliver_record(struct rpc_client *client, uint64_t seq,
                           const struct rpc_query_record *record)
{
    BUFFER(body, MESSAGE_SIZE_MAX);
    msgpack_write_structure(&body, &rpc_query_record_structure, MSGPACK_RPC, record);
    if (client->on_record)
        client->on_record(client->context, seq, buffer_span(&body));
}

static void deliver_reply(struct rpc_client *client, const struct packet *reply)
{
    struct rpc_query_record record = {.from = span_text(reply->machine->name),
                                      .type = span_text("status"),
                                      .status = reply->has_failed};
    BUFFER(payload, MESSAGE_SIZE_MAX);
    if (reply->kind == PACKET_REPORT) {
        const struct turn_report report = packet_report(reply);
        msgpack_write_structure(&payload, &turn_report_structure, MSGPACK_GOSSIP, &report);
        record.type = span_text("response");
        record.payload = buffer_span(&payload);
    }
    deliver_record(client, (uint32_t)reply->query, &record);
}

REPLACE(bool, rpc_client_take, struct rpc_client *client, bool read, struct buffer *error)
{
    (void)read;
    if (!is_connected(client, error))
        return false;
    if (client->taken < client->received) {
        deliver_reply(client, &client->inbox[client->taken++]);
        return true;
    }
    client->taken = client->received = 0;
    client->failure = RPC_CLIENT_TIMED_OUT;
    return false;
}

/* A deploy waits like this only for the records of its last query. */
REPLACE(bool, rpc_client_next, struct rpc_client *client, uint64_t deadline, struct buffer *error)
{
    (void)deadline;
    while (!rpc_client_take(client, true, error)) {
        if (client->failure == RPC_CLIENT_LOST)
            return false;
        if (current->shell->world->now >= client->query_deadline) {
            deliver_record(client, client->seq,
                           &(struct rpc_query_record){.type = span_text("done")});
            break;
        }
        sleep_until(0);
    }
    return true;
}

/* A reply to a connection that has been closed is lost. */
static void receive(struct pipeline *pipeline, const struct packet *reply)
{
    const struct world_command *command = (struct world_command *)pipeline;
    for (struct rpc_client *client = command->shell->connections; client; client = client->next)
        if (client->number == reply->query >> SEQ_BITS) {
            assert(client->received < INBOX_MAX);
            client->inbox[client->received++] = *reply;
        }
}

/* --- commands --- */

static void run_command(void)
{
    char *words[WORDS_MAX + 1] = {}, *rest = current->line;
    int count = 0;
    while (rest && count < WORDS_MAX)
        words[count++] = strsep(&rest, " ");
    bool has_succeeded = deploy_run(count, words) == DEPLOY_SUCCEEDED;
    current->has_succeeded = has_succeeded && !current->is_killed;
}

void world_command_start(struct world_command *command, struct world_shell *shell, const char *line)
{
    /* With an address, the command does not look for an agent on the machine that runs the test. */
    snprintf(command->line, sizeof command->line, "%s -rpc-addr=127.0.0.1:1", line);
    command->shell = shell;
    command->pipeline.receive = receive;
    command->pipeline.start_at = shell->world->now;
    command->coroutine = coroutine_new(run_command);
    buffer_init(&command->unfinished_line, MESSAGE_SIZE_MAX);
    command->output = fopencookie(command, "w", (cookie_io_functions_t){.write = take_output});
    assert(command->output);
    setvbuf(command->output, NULL, _IOLBF, 0);
}

/* Gives the command its own values of the variables that belong to a process. */
static bool resume(struct world_command *command)
{
    FILE *own_stdout = stdout, *own_stderr = stderr;
    current = command;
    stop_signal = command->signal;
    stdout = stderr = command->output;
    bool is_running = coroutine_resume(command->coroutine);
    stdout = own_stdout;
    stderr = own_stderr;
    current = NULL;
    return is_running;
}

bool world_command_step(struct world_command *command)
{
    uint64_t now = command->shell->world->now;
    if (command->pipeline.ended_at)
        return false;
    if (command->host && !machine_is_up(command->host))
        command->is_killed = true;
    if (!command->is_killed && (command->pipeline.is_stalled || now < command->wakes_at))
        return false;
    if (resume(command))
        return false;
    fclose(command->output);
    buffer_fini(&command->unfinished_line);
    command->pipeline.ended_at = now;
    return true;
}

void world_command_signal(struct world_command *command, int number)
{
    if (command->pipeline.ended_at)
        return;
    if (number == SIGINT && command->catches_signals)
        command->signal = number;
    else
        command->is_killed = true;
    command->wakes_at = 0;
}

void world_shell_fini(struct world_shell *shell)
{
    assert(!shell->connections);
    while (shell->texts) {
        struct kept_text *kept = shell->texts;
        shell->texts = kept->next;
        free(kept);
    }
}
