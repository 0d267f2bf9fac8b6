/* Splits text into lines and words, for simple formats such as /etc/services, and compares ASCII
 * text without regard to case. Results point into the input. */
#ifndef BASE_WORDS_H
#define BASE_WORDS_H

#include "span.h"

/* Removes the next line from `text` and stores it in `line`, without its newline. Returns false if
 * `text` is empty. */
bool take_line(struct span *text, struct span *line);

/* Returns the number of newline characters. */
size_t count_lines(struct span text);

/* Removes and returns the next whitespace-separated word. Returns an empty span at the end. */
struct span take_word(struct span *text);

/* Removes and returns the text before the first of the characters in `delimiters`, which is removed
 * too. Without one, it takes all of the text. */
struct span take_field(struct span *text, const char *delimiters);

/* Returns the part of the line before the first of the characters in `marks`. */
struct span cut_comment(struct span line, const char *marks);

/* Returns the value of a hexadecimal digit, or 16 for any other character. */
unsigned digit_value(int c);

uint8_t ascii_lower(uint8_t c);
bool ascii_is_alphanumeric(uint8_t c);

/* Compares `size` bytes, ignoring ASCII case. */
bool same_letters(const uint8_t *a, const uint8_t *b, size_t size);
/* Compares two spans, ignoring ASCII case, as is the rule for host and service names. */
bool same_name(struct span a, struct span b);

/* Returns true if `word` is among the space-separated `words`, ignoring ASCII case. NULL has none. */
bool words_include(const char *words, struct span word);

/* Returns where a second tag seems to start inside a value, as in "web,dc=east", or NULL. An env
 * file cannot contain a newline, so people often write a literal backslash and n as the
 * separator. */
const char *find_second_tag(const char *value);

#endif
