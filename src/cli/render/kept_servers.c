/* Compares the old contents of a rendered file with the new ones (see kept_servers.h). */
#include "kept_servers.h"

#include "endpoint.h"
#include "member_selection.h"
#include "members_output.h"
#include "words.h"

static bool continues_word(struct span text, size_t position)
{
    return position < text.size && (ascii_is_alphanumeric(text.data[position]) ||
                                    byte_is_one_of(text.data[position], "-_"));
}

/* "10.0.0.1" does not occur in "10.0.0.12", nor "web" in "web-1". */
static size_t count_word(struct span text, struct span word)
{
    size_t count = 0;
    for (size_t from = 0; word.size > 0 && from < text.size; from++) {
        const uint8_t *found = memmem(text.data + from, text.size - from, word.data, word.size);
        if (!found)
            break;
        from = (size_t)(found - text.data);
        count += (from == 0 || !continues_word(text, from - 1)) &&
                 !continues_word(text, from + word.size);
    }
    return count;
}

/* A template can write a server in any form, but hardly without its name or its address. */
static size_t count_mentions(struct span text, const struct rpc_member *member)
{
    BUFFER(address, ADDRESS_TEXT_SIZE);
    member_append_ip(&address, member);
    return count_word(text, member->name) + count_word(text, buffer_span(&address));
}

static bool render_no_members(const struct file_update *update, struct buffer *out)
{
    return member_template_render(update->template, &(struct member_list){}, update->escape, out,
                                  NULL);
}

bool update_replaces_no_members(const struct file_update *update)
{
    BUFFER(empty, RENDERED_SIZE_MAX);
    return render_no_members(update, &empty) && span_equal(buffer_span(&empty), update->old);
}

/* The template's own text may mention the member too, as an address to listen on. */
bool update_adds_own_instance(const struct file_update *update, const struct rpc_member *self)
{
    struct member_health health = member_health_of(self);
    struct template_block block;
    for (size_t position = 0; member_template_next_block(update->template, &position, &block);)
        if (!eligible_for_work(member_service_fitness(&health, block.service)))
            return false;
    BUFFER(empty, RENDERED_SIZE_MAX);
    if (!render_no_members(update, &empty))
        return false;
    size_t constant = count_mentions(buffer_span(&empty), self);
    return count_mentions(update->old, self) <= constant &&
           count_mentions(update->new, self) > constant;
}

/* Appends the lines of `old` that `new` lacks. Returns false if they differ in any other way. */
static bool find_lost_lines(struct span old, struct span new, struct buffer *lost)
{
    struct span wanted;
    bool wants_more = take_line(&new, &wanted);
    for (struct span line; take_line(&old, &line);) {
        if (wants_more && span_equal(line, wanted))
            wants_more = take_line(&new, &wanted);
        else
            buffer_printf(lost, "%.*s\n", SPAN_PRINT(line));
    }
    return !wants_more && lost->size > 0;
}

/* A lost line can only be this member's if some block is about it. */
static bool may_be_listed(const struct file_update *update, const struct rpc_member *member)
{
    struct member_health health = member_health_of(member);
    struct template_block block;
    for (size_t position = 0; member_template_next_block(update->template, &position, &block);)
        if (block.service.size == 0 ||
            member_health_find_service(&health, block.service, &(struct service){}))
            return true;
    return false;
}

bool update_loses_only_forgotten_servers(const struct file_update *update)
{
    BUFFER(lost, RENDERED_SIZE_MAX);
    if (!find_lost_lines(update->old, update->new, &lost))
        return false;
    for (size_t i = 0; i < update->list->count; i++) {
        const struct rpc_member *member = &update->list->members[i];
        if (count_mentions(buffer_span(&lost), member) > 0 && may_be_listed(update, member))
            return false;
    }
    return true;
}

bool update_loses_only_sole_instances(const struct file_update *update)
{
    BUFFER(presumed, RENDERED_SIZE_MAX);
    return !span_equal(update->old, update->new) &&
           member_template_render_presuming(update->template, update->list, update->escape,
                                            &presumed) &&
           span_equal(buffer_span(&presumed), update->old);
}
