#include "lib_member.h"

#include <stdlib.h>

enum { VIEW_TEXT_MAX = 1024 * 1024 };

/* --- names and numbers --- */

const char *cserf_version(void)
{
    return CSERF_VERSION_TEXT;
}

unsigned cserf_version_number(void)
{
    return CSERF_VERSION_NUMBER;
}

const char *cserf_status_name(enum cserf_status status)
{
    static const char *const names[] = {"none", "alive", "leaving", "left", "failed"};
    return (unsigned)status < sizeof names / sizeof names[0] ? names[status] : "none";
}

const char *cserf_event_name(enum cserf_event_type type)
{
    static const char *const names[] = {
        [CSERF_EVENT_JOIN] = "member-join",     [CSERF_EVENT_LEAVE] = "member-leave",
        [CSERF_EVENT_FAILED] = "member-failed", [CSERF_EVENT_UPDATE] = "member-update",
        [CSERF_EVENT_REAP] = "member-reap",     [CSERF_EVENT_USER] = "user",
        [CSERF_EVENT_QUERY] = "query",          [CSERF_EVENT_STOPPED] = "stopped",
    };
    bool known = (unsigned)type < sizeof names / sizeof names[0] && names[type];
    return known ? names[type] : "other";
}

/* --- errors --- */

/* Copies the text as a C string, replacing any NUL in it with '?'. */
static void put_c_text(char *place, struct span text)
{
    for (size_t i = 0; i < text.size; i++)
        place[i] = text.data[i] == '\0' ? '?' : (char)text.data[i];
    place[text.size] = '\0';
}

enum cserf_code lib_fail_span(struct cserf_error *error, enum cserf_code code, struct span text)
{
    if (!error)
        return code;
    if (text.size >= CSERF_ERROR_TEXT_SIZE)
        text.size = CSERF_ERROR_TEXT_SIZE - 1;
    error->code = code;
    put_c_text(error->text, text);
    return code;
}

enum cserf_code lib_fail(struct cserf_error *error, enum cserf_code code, const char *text)
{
    return lib_fail_span(error, code, span_text(text));
}

enum cserf_code lib_ok(struct cserf_error *error)
{
    return lib_fail_span(error, CSERF_OK, SPAN_EMPTY);
}

enum cserf_code lib_no_memory(struct cserf_error *error)
{
    return lib_fail(error, CSERF_NO_MEMORY, "out of memory");
}

/* --- arguments --- */

static void copy_texts(const char *const *texts, size_t count, struct span *spans)
{
    for (size_t i = 0; i < count; i++)
        spans[i] = span_text(texts[i]);
}

enum cserf_code spans_of(const char *const *texts, size_t count, struct span *spans,
                         struct cserf_error *error)
{
    if (count == 0 || count > JOIN_ADDRESSES_MAX)
        return lib_fail(error, CSERF_INVALID, "a join takes 1 to 1024 addresses");
    copy_texts(texts, count, spans);
    return CSERF_OK;
}

enum cserf_code tags_of(const struct cserf_tag *from, size_t count, struct tag *to,
                        struct cserf_error *error)
{
    if (count > QUERY_TAGS_MAX)
        return lib_fail(error, CSERF_INVALID, "more than 256 tags");
    for (size_t i = 0; i < count; i++)
        to[i] = (struct tag){span_text(from[i].key), span_text(from[i].value)};
    return CSERF_OK;
}

struct cserf_query_options query_options_of(const struct cserf_query_options *options)
{
    struct cserf_query_options full = CSERF_QUERY_OPTIONS;
    if (options)
        memcpy(&full, options, options->size < sizeof full ? options->size : sizeof full);
    return full;
}

enum cserf_code query_spans_of(const struct cserf_query_options *options, struct query_spans *spans,
                               struct cserf_error *error)
{
    if (options->node_count > QUERY_NODES_MAX)
        return lib_fail(error, CSERF_INVALID, "a query names at most 128 nodes");
    copy_texts(options->nodes, options->node_count, spans->nodes);
    return tags_of(options->tags, options->tag_count, spans->tags, error);
}

/* --- members --- */

void node_view_init(struct node_view *view)
{
    *view = (struct node_view){0};
    buffer_init(&view->text, VIEW_TEXT_MAX);
}

void node_view_fini(struct node_view *view)
{
    buffer_fini(&view->text);
    free(view->tags);
}

bool append_c_text(struct buffer *buffer, struct span text)
{
    char *place = (char *)buffer_extend(buffer, text.size + 1);
    if (place)
        put_c_text(place, text);
    return place != NULL;
}

/* The strings are appended one after another, each with its terminator: the name, the address, then
 * the key and value of each tag. The buffer may move as it grows, so node_view_end sets the
 * pointers. */
void node_view_begin(struct node_view *view, struct span name, const struct endpoint *endpoint)
{
    char address[ADDRESS_TEXT_SIZE] = "";
    buffer_reset(&view->text);
    view->node = (struct cserf_node){.port = endpoint->port};
    if (endpoint->address_size > 0)
        endpoint_address_text(endpoint, address);
    append_c_text(&view->text, name);
    append_c_text(&view->text, span_text(address));
}

void node_view_tag(struct node_view *view, struct span key, struct span value)
{
    if (append_c_text(&view->text, key) && append_c_text(&view->text, value))
        view->node.tag_count++;
}

static bool reserve_tags(struct node_view *view)
{
    size_t wanted = view->node.tag_count;
    if (wanted <= view->tag_capacity)
        return true;
    struct cserf_tag *tags = realloc(view->tags, wanted * sizeof *tags);
    if (!tags)
        return false;
    view->tags = tags;
    view->tag_capacity = wanted;
    return true;
}

static const char *take(const char **place)
{
    const char *text = *place;
    *place += strlen(text) + 1;
    return text;
}

const struct cserf_node *node_view_end(struct node_view *view, enum cserf_status status,
                                       const uint8_t versions[VERSIONS_SIZE])
{
    struct cserf_node *node = &view->node;
    if (view->text.failed || !reserve_tags(view))
        return NULL;
    const char *place = (const char *)view->text.data;
    node->name = take(&place);
    node->address = take(&place);
    for (size_t i = 0; i < node->tag_count; i++) {
        view->tags[i].key = take(&place);
        view->tags[i].value = take(&place);
    }
    node->tags = node->tag_count > 0 ? view->tags : NULL;
    node->status = status;
    node->protocol_min = versions[VSN_PROTOCOL_MIN];
    node->protocol_max = versions[VSN_PROTOCOL_MAX];
    node->protocol_current = versions[VSN_PROTOCOL_CURRENT];
    node->delegate_min = versions[VSN_DELEGATE_MIN];
    node->delegate_max = versions[VSN_DELEGATE_MAX];
    node->delegate_current = versions[VSN_DELEGATE_CURRENT];
    return node;
}

/* --- keys --- */

struct key_answer *key_answer_new(size_t keys, size_t messages)
{
    struct key_answer *answer = calloc(1, sizeof *answer);
    if (!answer)
        return NULL;
    answer->keys = calloc(keys + 1, sizeof *answer->keys);
    answer->messages = calloc(messages + 1, sizeof *answer->messages);
    if (answer->keys && answer->messages) {
        answer->report.keys = answer->keys;
        answer->report.messages = answer->messages;
        return answer;
    }
    key_answer_free(answer);
    return NULL;
}

void key_answer_free(struct key_answer *answer)
{
    if (!answer)
        return;
    for (size_t i = 0; i < answer->report.key_count; i++) {
        explicit_bzero((char *)(uintptr_t)answer->keys[i].text, strlen(answer->keys[i].text));
        free((char *)(uintptr_t)answer->keys[i].text);
    }
    for (size_t i = 0; i < answer->report.message_count; i++) {
        free((char *)(uintptr_t)answer->messages[i].node);
        free((char *)(uintptr_t)answer->messages[i].text);
    }
    free(answer->keys);
    free(answer->messages);
    free(answer);
}

static char *copy_text(struct span text)
{
    char *copy = malloc(text.size + 1);
    if (copy)
        put_c_text(copy, text);
    return copy;
}

void key_answer_add_key(struct key_answer *answer, struct span key, uint32_t nodes,
                        uint32_t primary_nodes)
{
    char *text = copy_text(key);
    if (text)
        answer->keys[answer->report.key_count++] = (struct cserf_key){text, nodes, primary_nodes};
    else
        answer->failed = true;
}

void key_answer_add_message(struct key_answer *answer, struct span node, struct span text)
{
    char *name = copy_text(node), *words = copy_text(text);
    if (name && words) {
        answer->messages[answer->report.message_count++] = (struct cserf_key_message){name, words};
        return;
    }
    free(name);
    free(words);
    answer->failed = true;
}

static uint32_t primary_nodes(const struct key_report *report, const char *key)
{
    for (uint32_t i = 0; i < report->primary_count; i++)
        if (strcmp(report->primary_keys[i].key, key) == 0)
            return report->primary_keys[i].nodes;
    return 0;
}

struct key_answer *key_answer_of(const struct key_report *report)
{
    struct key_answer *answer = key_answer_new(report->key_count, report->message_count);
    if (!answer)
        return NULL;
    answer->report.nodes = report->nodes;
    answer->report.responses = report->responses;
    answer->report.errors = report->errors;
    for (uint32_t i = 0; i < report->key_count; i++)
        key_answer_add_key(answer, span_text(report->keys[i].key), report->keys[i].nodes,
                           primary_nodes(report, report->keys[i].key));
    for (uint32_t i = 0; i < report->message_count; i++)
        key_answer_add_message(answer, report->messages[i].node, report->messages[i].text);
    if (!answer->failed)
        return answer;
    key_answer_free(answer);
    return NULL;
}
