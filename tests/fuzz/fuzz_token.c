/* What `serf setup join` reads: a token, a key and a list of seeds. A fuzzer cannot guess a checksum, so the
 * input also serves as the fields of a token that has the right one. */
#include "join_token.h"
#include "seed_list.h"

#include <assert.h>

enum { TEXT_SIZE_MAX = 64 * 1024 };

static void check_round_trip(const char *text)
{
    struct join_token first, second;
    BUFFER(written, JOIN_TOKEN_SIZE_MAX);
    if (!join_token_parse(text, &first, IGNORED_ERROR))
        return;
    join_token_write(&first, &written);
    bool is_readable = join_token_parse(buffer_text(&written), &second, IGNORED_ERROR);
    assert(is_readable && span_equal(join_token_key(&first), join_token_key(&second)));
    assert(first.seed_count > 0 && first.seed_count == second.seed_count);
    for (size_t i = 0; i < first.seed_count; i++)
        assert(endpoint_equal(&first.seeds[i], &second.seeds[i]));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct seed_list seeds;
    struct span input = span_make(data, size);
    BUFFER(text, TEXT_SIZE_MAX);
    BUFFER(token, TEXT_SIZE_MAX);
    buffer_append_span(&text, input);
    check_round_trip(buffer_text(&text));
    join_token_parse_key(input, &(struct join_token){});
    seed_list_parse(&seeds, buffer_text(&text), IGNORED_ERROR);

    buffer_append_text(&token, JOIN_TOKEN_PREFIX "1-");
    for (size_t i = 0; i < size; i++)
        buffer_printf(&token, "%02x", data[i]);
    buffer_append_text(&token, KEY_FINGERPRINT(input));
    check_round_trip(buffer_text(&token));
    return 0;
}
