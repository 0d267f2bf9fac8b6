/* A single-pass parser for the syntax of Go's regexp/syntax package. It builds the automaton as it
 * reads, with an explicit stack of open groups.
 *
 * Character classes are taken apart into ranges and Unicode properties (character_class.h). PCRE2
 * never sees them as the user wrote them, because the two syntaxes differ and PCRE2's own changes
 * between versions. */
#include "re2.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "buffer.h"
#include "utf8.h"
#include "words.h"

#include <assert.h>

struct options {
    bool fold;    /* (?i) */
    bool dot_all; /* (?s) */
    bool lines;   /* (?m) */
};

/* An open group, or the whole pattern. An element is a character, class, assertion or group. */
struct group {
    struct options options;
    struct nfa_alternation alternation;
    uint32_t start;         /* the group's first state */
    uint32_t element_start; /* the first state of its latest element, which a quantifier repeats */
    bool has_element;       /* a quantifier may follow */
    bool quantified;        /* the last token was a quantifier */
    unsigned last;          /* the product of the nested repeat counts in the latest element */
    unsigned largest;       /* the largest such product among the earlier elements */
};

struct parser {
    struct span rest; /* the unread part of the pattern */
    struct nfa *nfa;
    struct class_draft *class; /* the one being read */
    unsigned depth;
    struct group groups[RE2_DEPTH_MAX + 1];
};

static const char class_error[] = "invalid character class range";
static const char escape_error[] = "invalid escape sequence";
static const char repeat_error[] = "invalid repeat count";
static const char syntax_error[] = "invalid or unsupported Perl syntax";

/* Returns the byte `ahead` bytes into the unread pattern, or -1 beyond its end. */
static int peek(const struct parser *parser, size_t ahead)
{
    return ahead < parser->rest.size ? parser->rest.data[ahead] : -1;
}

static void skip(struct parser *parser, size_t size)
{
    parser->rest = span_from(parser->rest, size);
}

static bool is_one_of(int c, const char *set)
{
    return c > 0 && strchr(set, c);
}

static bool is_between(int c, char first, char last)
{
    return c >= first && c <= last;
}

static bool is_word(int c)
{
    return is_between(c, '0', '9') || is_between(c, 'a', 'z') || is_between(c, 'A', 'Z') ||
           c == '_';
}

static void note_element(struct group *group, uint32_t start, unsigned repeats)
{
    group->element_start = start;
    group->largest = group->last > group->largest ? group->last : group->largest;
    group->last = repeats;
    group->has_element = true;
    group->quantified = false;
}

/* Call this before adding the state of a single-state element. */
static void begin_element(struct parser *parser)
{
    note_element(&parser->groups[parser->depth], parser->nfa->count, 1);
}

/* Adds a range to the current class, with its other cases under (?i). */
static void add_range(struct parser *parser, uint32_t first, uint32_t last)
{
    class_draft_add_range(parser->class, first, last, parser->groups[parser->depth].options.fold);
}

static void begin_class(struct parser *parser, bool negated)
{
    begin_element(parser);
    class_draft_init(parser->class, negated);
}

/* Adds the class that has been read, unless that failed. Returns why, or NULL. */
static const char *end_class(struct parser *parser, const char *reason)
{
    if (!reason)
        nfa_add_class(parser->nfa, parser->class);
    class_draft_fini(parser->class);
    return reason;
}

/* A case-insensitive character is a class of all its cases. */
static const char *add_character(struct parser *parser, uint32_t code)
{
    if (parser->groups[parser->depth].options.fold) {
        begin_class(parser, false);
        add_range(parser, code, code);
        return end_class(parser, NULL);
    }
    begin_element(parser);
    nfa_add_character(parser->nfa, code);
    return NULL;
}

/* Assertions are elements too: RE2 accepts "^*". */
static void add_assertion(struct parser *parser, enum nfa_assertion assertion)
{
    begin_element(parser);
    nfa_add_assertion(parser->nfa, assertion);
}

/* --- characters --- */

/* Reads up to `most` digits in the given base. Returns false if there are none, or if the number is
 * not a Unicode scalar value. */
static bool read_number(struct parser *parser, unsigned base, size_t most, uint32_t *code)
{
    size_t count = 0;
    for (*code = 0; count < most && digit_value(peek(parser, 0)) < base; count++, skip(parser, 1)) {
        *code = *code * base + digit_value(peek(parser, 0));
        if (*code > CODE_POINT_MAX)
            return false;
    }
    return count > 0 && (*code < 0xd800 || *code > 0xdfff);
}

/* Reads an escape sequence that stands for one character. Like the other read_ functions that
 * return a string, it returns NULL or the reason why the pattern is invalid. */
static const char *read_escape(struct parser *parser, uint32_t *code)
{
    static const char letters[] = "afnrtv", values[] = "\a\f\n\r\t\v";
    int c = peek(parser, 1);
    if (c < 0)
        return "trailing backslash";
    if (c < 0x80 && (c == '_' || !is_word(c))) {
        *code = (uint32_t)c;
        skip(parser, 2);
        return NULL;
    }
    if (is_one_of(c, letters)) {
        *code = (uint32_t)values[strchr(letters, c) - letters];
        skip(parser, 2);
        return NULL;
    }
    if (is_between(c, '0', '9')) {
        if (c != '0' && (c > '7' || !is_between(peek(parser, 2), '0', '7')))
            return "backreferences are not supported";
        skip(parser, 1);
        return read_number(parser, 8, 3, code) ? NULL : escape_error;
    }
    if (c != 'x')
        return escape_error;
    skip(parser, 2);
    if (peek(parser, 0) != '{')
        return digit_value(peek(parser, 1)) < 16 && read_number(parser, 16, 2, code) ? NULL
                                                                                     : escape_error;
    skip(parser, 1);
    if (!read_number(parser, 16, SIZE_MAX, code) || peek(parser, 0) != '}')
        return escape_error;
    skip(parser, 1);
    return NULL;
}

static const char *read_literal(struct parser *parser, uint32_t *code)
{
    const uint8_t *p = parser->rest.data;
    size_t size = utf8_size(p, parser->rest.size);
    if (size == 0)
        return "invalid UTF-8";
    *code = utf8_code(p, size);
    skip(parser, size);
    return NULL;
}

static const char *read_character(struct parser *parser, uint32_t *code)
{
    return peek(parser, 0) == '\\' ? read_escape(parser, code) : read_literal(parser, code);
}

/* --- character classes --- */

struct set {
    const char *name;
    const char *ranges; /* pairs of characters: the first and last of each range */
};

static const struct set sets[] = {
    {"d", "09"},           {"s", "\t\n\f\r  "}, {"w", "09AZ__az"},   {"alnum", "09AZaz"},
    {"alpha", "AZaz"},     {"ascii", "\1\x7f"}, {"blank", "\t\t  "}, {"cntrl", "\1\x1f\x7f\x7f"},
    {"digit", "09"},       {"graph", "!~"},     {"lower", "az"},     {"print", " ~"},
    {"punct", "!/:@[`{~"}, {"space", "\t\r  "}, {"upper", "AZ"},     {"word", "09AZ__az"},
    {"xdigit", "09AFaf"},
};

static const struct set *find_set(struct span name)
{
    for (size_t i = 0; i < sizeof sets / sizeof *sets; i++)
        if (span_equal_text(name, sets[i].name))
            return &sets[i];
    return NULL;
}

static bool has(const struct set *set, int c)
{
    if (c == 0) /* a C string cannot hold NUL, so the ranges start at 1 instead */
        c = 1;
    for (const char *range = set->ranges; *range; range += 2)
        if (is_between(c, range[0], range[1]))
            return true;
    return false;
}

/* Adds the set, or its complement, to the current class. */
static void add_set(struct parser *parser, const struct set *set, bool negated)
{
    bool fold = parser->groups[parser->depth].options.fold;
    bool open = false;
    uint32_t first = 0;
    for (int c = 0; c <= 0x80; c++) {
        bool letter = is_word(c) && c >= 'A' && c != '_';
        bool member = has(set, c) || (fold && letter && has(set, c ^ 0x20));
        bool inside = c < 0x80 && member != negated;
        if (inside && !open)
            first = (uint32_t)c;
        if (!inside && open)
            add_range(parser, first, (uint32_t)c - 1);
        open = inside;
    }
    if (!negated)
        return;
    /* The rest of Unicode needs no folding, because it has all cases of its letters. The two
     * exceptions belong to the set itself if it has "s", and every such set has "k" too. */
    if (fold && (has(set, 's') || has(set, 'S'))) {
        class_draft_add_range(parser->class, ASCII_MAX + 1, LONG_S - 1, false);
        class_draft_add_range(parser->class, LONG_S + 1, KELVIN_SIGN - 1, false);
        class_draft_add_range(parser->class, KELVIN_SIGN + 1, CODE_POINT_MAX, false);
    } else {
        class_draft_add_range(parser->class, ASCII_MAX + 1, CODE_POINT_MAX, false);
    }
}

/* The names that Go accepts, as of Unicode 13. PCRE2 would accept more: other spellings,
 * abbreviations and further properties. */
static const char categories[] =
    "Any C Cc Cf Co Cs L Ll Lm Lo Lt Lu M Mc Me Mn N Nd Nl No P Pc Pd Pe "
    "Pf Pi Po Ps S Sc Sk Sm So Z Zl Zp Zs ";
static const char scripts[] =
    "Adlam Ahom Anatolian_Hieroglyphs Arabic Armenian Avestan Balinese Bamum Bassa_Vah Batak "
    "Bengali Bhaiksuki Bopomofo Brahmi Braille Buginese Buhid Canadian_Aboriginal Carian "
    "Caucasian_Albanian Chakma Cham Cherokee Chorasmian Common Coptic Cuneiform Cypriot Cyrillic "
    "Deseret Devanagari Dives_Akuru Dogra Duployan Egyptian_Hieroglyphs Elbasan Elymaic Ethiopic "
    "Georgian Glagolitic Gothic Grantha Greek Gujarati Gunjala_Gondi Gurmukhi Han Hangul "
    "Hanifi_Rohingya Hanunoo Hatran Hebrew Hiragana Imperial_Aramaic Inherited "
    "Inscriptional_Pahlavi Inscriptional_Parthian Javanese Kaithi Kannada Katakana Kayah_Li "
    "Kharoshthi Khitan_Small_Script Khmer Khojki Khudawadi Lao Latin Lepcha Limbu Linear_A "
    "Linear_B Lisu Lycian Lydian Mahajani Makasar Malayalam Mandaic Manichaean Marchen "
    "Masaram_Gondi Medefaidrin Meetei_Mayek Mende_Kikakui Meroitic_Cursive Meroitic_Hieroglyphs "
    "Miao Modi Mongolian Mro Multani Myanmar Nabataean Nandinagari New_Tai_Lue Newa Nko Nushu "
    "Nyiakeng_Puachue_Hmong Ogham Ol_Chiki Old_Hungarian Old_Italic Old_North_Arabian Old_Permic "
    "Old_Persian Old_Sogdian Old_South_Arabian Old_Turkic Oriya Osage Osmanya Pahawh_Hmong "
    "Palmyrene Pau_Cin_Hau Phags_Pa Phoenician Psalter_Pahlavi Rejang Runic Samaritan Saurashtra "
    "Sharada Shavian Siddham SignWriting Sinhala Sogdian Sora_Sompeng Soyombo Sundanese "
    "Syloti_Nagri Syriac Tagalog Tagbanwa Tai_Le Tai_Tham Tai_Viet Takri Tamil Tangut Telugu "
    "Thaana Thai Tibetan Tifinagh Tirhuta Ugaritic Vai Wancho Warang_Citi Yezidi Yi "
    "Zanabazar_Square ";

static bool lists(const char *names, struct span name)
{
    for (size_t length; *names; names += length + 1) {
        length = strcspn(names, " ");
        if (span_equal(name, span_make(names, length)))
            return true;
    }
    return false;
}

/* Adds \p{C} or \P{C}. Unlike Go's, PCRE2's category C includes the unassigned code points, Cn. */
static void add_other_category(struct parser *parser, bool negated)
{
    static const char *const assigned[] = {"Cc", "Cf", "Co", "Cs"};
    if (negated) {
        class_draft_add_property(parser->class, "", span_text("C"), true);
        class_draft_add_property(parser->class, "", span_text("Cn"), false);
        return;
    }
    for (size_t i = 0; i < sizeof assigned / sizeof *assigned; i++)
        class_draft_add_property(parser->class, "", span_text(assigned[i]), false);
}

/* Reads a Unicode property (\pL, \p{Greek}, \P{^Greek}) and adds it to the current class. */
static const char *read_property(struct parser *parser)
{
    bool negated = peek(parser, 1) == 'P';
    skip(parser, 2);
    const uint8_t *end =
        peek(parser, 0) == '{' ? memchr(parser->rest.data, '}', parser->rest.size) : NULL;
    struct span name = end ? span_make(parser->rest.data + 1, (size_t)(end - parser->rest.data) - 1)
                           : span_make(parser->rest.data, parser->rest.size > 0);
    skip(parser, name.size + (end ? 2 : 0));
    if (name.size > 0 && name.data[0] == '^') {
        negated = !negated;
        name = span_from(name, 1);
    }
    bool script = lists(scripts, name);
    if (!script && !lists(categories, name))
        return class_error;
    if (span_equal_text(name, "C")) {
        add_other_category(parser, negated);
        return NULL;
    }
    bool cased =
        span_equal_text(name, "Lu") || span_equal_text(name, "Ll") || span_equal_text(name, "Lt");
    if (cased && parser->groups[parser->depth].options.fold)
        name = span_text("L&");
    /* Since PCRE2 10.40, a script without "sc:" includes characters that it shares with other
     * scripts. */
    const char *kind = script && (PCRE2_MAJOR > 10 || PCRE2_MINOR >= 40) ? "sc:" : "";
    class_draft_add_property(parser->class, kind, name, negated);
    return NULL;
}

/* If the pattern continues with \d, \pL or the like, adds that to the current class and
 * returns true. `*reason` is set if it is invalid. */
static bool read_set(struct parser *parser, const char **reason)
{
    int c = peek(parser, 0) == '\\' ? peek(parser, 1) : -1;
    if (is_one_of(c, "pP")) {
        *reason = read_property(parser);
        return true;
    }
    if (!is_one_of(c, "dswDSW"))
        return false;
    uint8_t name = (uint8_t)(c | 0x20);
    add_set(parser, find_set(span_make(&name, 1)), c != name);
    skip(parser, 2);
    return true;
}

/* The same for a POSIX class such as [:alpha:] or [:^alpha:]. */
static bool read_named_set(struct parser *parser, const char **reason)
{
    size_t end = 2;
    if (peek(parser, 0) != '[' || peek(parser, 1) != ':')
        return false;
    while (peek(parser, end) >= 0 && !(peek(parser, end) == ':' && peek(parser, end + 1) == ']'))
        end++;
    if (peek(parser, end) < 0)
        return false;
    bool negated = peek(parser, 2) == '^';
    size_t start = negated ? 3 : 2;
    struct span name = span_make(parser->rest.data + start, end - start);
    const struct set *set = name.size > 1 ? find_set(name) : NULL;
    if (set)
        add_set(parser, set, negated);
    *reason = set ? NULL : class_error;
    skip(parser, end + 2);
    return true;
}

static const char *read_range(struct parser *parser)
{
    uint32_t first, last;
    const char *reason = read_character(parser, &first);
    if (reason)
        return reason;
    if (peek(parser, 0) != '-' || peek(parser, 1) < 0 || peek(parser, 1) == ']') {
        add_range(parser, first, first);
        return NULL;
    }
    skip(parser, 1);
    reason = read_character(parser, &last);
    if (reason || last < first)
        return reason ? reason : class_error;
    add_range(parser, first, last);
    return NULL;
}

static const char *read_class(struct parser *parser)
{
    bool negated = peek(parser, 1) == '^';
    begin_class(parser, negated);
    skip(parser, negated ? 2 : 1);
    const char *reason = NULL;
    for (bool first = true; !reason && (first || peek(parser, 0) != ']'); first = false) {
        if (parser->rest.size == 0)
            return "missing closing ]";
        if (!read_named_set(parser, &reason) && !read_set(parser, &reason))
            reason = read_range(parser);
    }
    skip(parser, 1);
    return end_class(parser, reason);
}

/* --- groups and quantifiers --- */

static const char *open_group(struct parser *parser, struct options options)
{
    if (parser->depth == RE2_DEPTH_MAX)
        return "expression nests too deeply";
    uint32_t start = parser->nfa->count;
    parser->groups[++parser->depth] =
        (struct group){.options = options, .alternation = {.branch = start}, .start = start};
    return NULL;
}

static const char *close_group(struct parser *parser)
{
    if (parser->depth == 0)
        return "unmatched closing parenthesis";
    struct group *inner = &parser->groups[parser->depth--];
    unsigned repeats = inner->last > inner->largest ? inner->last : inner->largest;
    nfa_end_alternation(parser->nfa, &inner->alternation);
    note_element(&parser->groups[parser->depth], inner->start, repeats > 0 ? repeats : 1);
    skip(parser, 1);
    return NULL;
}

/* Reads "P<name>" or "<name>" and opens the group. Nothing is captured, so the name is ignored. */
static const char *read_name(struct parser *parser)
{
    size_t start = peek(parser, 0) == 'P' ? 2 : 1, size = 0;
    while (is_word(peek(parser, start + size)))
        size++;
    if (size == 0 || peek(parser, start + size) != '>')
        return "invalid named capture";
    skip(parser, start + size + 1);
    return open_group(parser, parser->groups[parser->depth].options);
}

/* Reads flags up to ":", which opens a group with them, or up to ")", which applies them to the
 * rest of the current group. (?U) only swaps greedy and lazy repeats, so it is ignored. */
static const char *read_options(struct parser *parser)
{
    struct options options = parser->groups[parser->depth].options;
    bool on = true, any = true;
    for (;; skip(parser, 1)) {
        int c = peek(parser, 0);
        if (is_one_of(c, ":)") && any) {
            skip(parser, 1);
            if (c == ':')
                return open_group(parser, options);
            parser->groups[parser->depth].options = options;
            return NULL;
        }
        if (c == '-' && on) {
            on = any = false;
            continue;
        }
        if (!is_one_of(c, "imsU"))
            return syntax_error;
        any = true;
        options.fold = c == 'i' ? on : options.fold;
        options.lines = c == 'm' ? on : options.lines;
        options.dot_all = c == 's' ? on : options.dot_all;
    }
}

static const char *read_group(struct parser *parser)
{
    skip(parser, 1);
    if (peek(parser, 0) != '?')
        return open_group(parser, parser->groups[parser->depth].options);
    skip(parser, 1);
    bool named = peek(parser, peek(parser, 0) == 'P') == '<' && !is_one_of(peek(parser, 1), "=!");
    return named ? read_name(parser) : read_options(parser);
}

/* Reads a repeat count without leading zeros. It stops growing once it exceeds RE2_REPEAT_MAX. */
static bool read_count(const struct parser *parser, size_t *at, unsigned *count)
{
    size_t start = *at;
    for (*count = 0; is_between(peek(parser, *at), '0', '9'); ++*at)
        if (*count <= RE2_REPEAT_MAX)
            *count = *count * 10 + (unsigned)(peek(parser, *at) - '0');
    return *at > start && (*at == start + 1 || peek(parser, start) != '0');
}

/* Returns the length of the "{2}", "{2,}" or "{2,5}" that comes next, or 0 if the brace starts none
 * of these and is therefore a literal. */
static size_t repeat_size(const struct parser *parser, unsigned *least, unsigned *most)
{
    size_t at = 1;
    if (!read_count(parser, &at, least))
        return 0;
    *most = *least;
    if (peek(parser, at) == ',') {
        *most = NFA_UNBOUNDED;
        if (peek(parser, ++at) != '}' && !read_count(parser, &at, most))
            return 0;
    }
    return peek(parser, at) == '}' ? at + 1 : 0;
}

static const char *read_quantifier(struct parser *parser, size_t size, unsigned least,
                                   unsigned most)
{
    struct group *group = &parser->groups[parser->depth];
    unsigned copies = most != NFA_UNBOUNDED ? most : least > 0 ? least : 1;
    if (least > most || copies > RE2_REPEAT_MAX)
        return repeat_error;
    if (group->quantified)
        return "invalid nested repetition operator";
    if (!group->has_element)
        return "missing argument to repetition operator";
    group->last *= copies;
    if (copies > 1 && group->last > RE2_REPEAT_MAX)
        return repeat_error;
    nfa_repeat(parser->nfa, group->element_start, least, most);
    skip(parser, size);
    if (peek(parser, 0) == '?') /* a lazy repeat matches the same texts */
        skip(parser, 1);
    group->quantified = true;
    return NULL;
}

/* --- the pattern --- */

static const char *read_text(struct parser *parser)
{
    uint32_t code;
    const char *reason = read_character(parser, &code);
    return reason ? reason : add_character(parser, code);
}

/* Reads \Q...\E, in which every character is a literal. */
static const char *read_quoted(struct parser *parser)
{
    const char *reason = NULL;
    uint32_t code;
    for (skip(parser, 2); !reason && parser->rest.size > 0;) {
        if (peek(parser, 0) == '\\' && peek(parser, 1) == 'E') {
            skip(parser, 2);
            break;
        }
        reason = read_literal(parser, &code);
        if (!reason)
            reason = add_character(parser, code);
    }
    return reason;
}

static const char *read_backslash(struct parser *parser)
{
    int c = peek(parser, 1);
    if (c == 'Q')
        return read_quoted(parser);
    if (is_one_of(c, "AbBz")) {
        add_assertion(parser, c == 'A'   ? NFA_TEXT_START
                              : c == 'z' ? NFA_TEXT_END
                              : c == 'b' ? NFA_WORD_BOUNDARY
                                         : NFA_NOT_WORD_BOUNDARY);
        skip(parser, 2);
        return NULL;
    }
    if (!is_one_of(c, "pPdswDSW"))
        return read_text(parser);
    const char *reason = NULL;
    begin_class(parser, false);
    read_set(parser, &reason);
    return end_class(parser, reason);
}

static const char *read_element(struct parser *parser)
{
    struct group *group = &parser->groups[parser->depth];
    unsigned least = 1, most = 1;
    size_t size = 1;
    switch (peek(parser, 0)) {
    case '\\':
        return read_backslash(parser);
    case '[':
        return read_class(parser);
    case '(':
        return read_group(parser);
    case ')':
        return close_group(parser);
    case '{':
        size = repeat_size(parser, &least, &most);
        return size > 0 ? read_quantifier(parser, size, least, most) : read_text(parser);
    case '*':
        return read_quantifier(parser, size, 0, NFA_UNBOUNDED);
    case '+':
        return read_quantifier(parser, size, 1, NFA_UNBOUNDED);
    case '?':
        return read_quantifier(parser, size, 0, 1);
    case '|':
        nfa_next_alternative(parser->nfa, &group->alternation);
        group->has_element = group->quantified = false;
        break;
    case '.':
        begin_element(parser);
        nfa_add_any(parser->nfa, group->options.dot_all);
        break;
    case '^':
        add_assertion(parser, group->options.lines ? NFA_LINE_START : NFA_TEXT_START);
        break;
    case '$':
        add_assertion(parser, group->options.lines ? NFA_LINE_END : NFA_TEXT_END);
        break;
    default:
        return read_text(parser);
    }
    skip(parser, 1);
    return NULL;
}

const char *re2_compile(struct span pattern, struct nfa *nfa)
{
    assert(nfa->count == 0 && !nfa->error);
    SCOPED(class_draft_fini) struct class_draft class = {};
    struct parser parser = {.rest = pattern, .nfa = nfa, .class = &class};
    while (parser.rest.size > 0) {
        const char *reason = read_element(&parser);
        if (reason)
            return reason;
    }
    if (parser.depth > 0)
        return "missing closing parenthesis";
    nfa_end_alternation(nfa, &parser.groups[0].alternation);
    nfa_finish(nfa);
    return nfa->error;
}
