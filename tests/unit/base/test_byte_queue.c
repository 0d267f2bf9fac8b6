/* The chunked byte queue behind every connection's writes. */
#include "unit_test.h"

#include "byte_queue.h"
#include "leak_check.h"

enum { STREAM_SIZE = 200000, PARTS = 3 };
static uint8_t stream[STREAM_SIZE];

/* Checks the front of the queue against the stream, and consumes up to `most` bytes of it. */
static size_t take(struct byte_queue *queue, size_t offset, size_t most)
{
    struct span parts[PARTS];
    size_t count = byte_queue_peek(queue, parts, PARTS), size = 0;
    assert_true(count >= 1 && count <= PARTS);
    for (size_t i = 0; i < count; i++) {
        assert_true(span_equal(parts[i], span_make(stream + offset + size, parts[i].size)));
        size += parts[i].size;
    }
    size = size < most ? size : most;
    byte_queue_consume(queue, size);
    return size;
}

static void pass_stream(size_t write_size, size_t read_size)
{
    struct byte_queue queue = {};
    for (size_t written = 0, taken = 0; taken < STREAM_SIZE;) {
        size_t size = STREAM_SIZE - written < write_size ? STREAM_SIZE - written : write_size;
        assert_true(byte_queue_append(&queue, span_make(stream + written, size)));
        written += size;
        taken += take(&queue, taken, read_size);
        assert_int_equal(queue.size, written - taken);
    }
    assert_null(queue.first);
}

TEST(bytes_keep_their_order_whatever_the_sizes_of_writes_and_reads)
{
    static const size_t sizes[] = {61, 959, 960, 961, 16384, 70001};
    for (size_t i = 0; i < STREAM_SIZE; i++)
        stream[i] = (uint8_t)(i % 251);
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++)
        for (size_t j = 0; j < sizeof sizes / sizeof sizes[0]; j++)
            pass_stream(sizes[i], sizes[j]);
}

TEST(a_finalized_queue_holds_no_memory)
{
    struct byte_queue queue = {};
    long before = memory_in_use();
    for (int i = 0; i < 100; i++)
        assert_true(byte_queue_append(&queue, span_make(stream, 1000)));
    byte_queue_consume(&queue, 1);
    byte_queue_fini(&queue);
    assert_int_equal(memory_in_use(), before);
}
