/* Terminal handling for `serf status -watch`: input, drawing and the refresh loop.
 *
 * Each frame overwrites the previous one line by line instead of clearing the screen, which avoids
 * flicker. The signal handler restores the terminal and exits by itself, so Ctrl-C works even while
 * a request to the agent is blocked. */
#include "status_screen.h"

#include "agent_outage.h"
#include "loop.h"
#include "status_findings.h"
#include "status_table.h"
#include "status_text.h"
#include "time_units.h"
#include "words.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <time.h>
#include <unistd.h>

enum {
    REFRESH_MS = 1000,
    SCREEN_SIZE_MAX = 4 * 1024 * 1024,
};

/* Switch to the alternate screen and hide the cursor, and the reverse. */
#define ENTER_SCREEN "\x1b[?1049h\x1b[?25l"
#define LEAVE_SCREEN "\x1b[?25h\x1b[?1049l"

struct screen {
    const struct client_options *options;
    struct rpc_client *client; /* NULL while disconnected */
    struct agent_outage outage;
    struct status_report report;
    bool has_report;      /* `report` is valid */
    uint64_t report_time; /* when it was fetched, in seconds since 1970 */
    struct buffer problem;
    struct status_view view;
    bool typing; /* keys go to the filter */
    bool quit;
};

static struct termios saved_termios;

static void restore_terminal(void)
{
    tcsetattr(STDIN_FILENO, TCSANOW, &saved_termios);
    ssize_t written = write(STDOUT_FILENO, LEAVE_SCREEN, sizeof LEAVE_SCREEN - 1);
    (void)written;
}

static void interrupted(int signal_number)
{
    restore_terminal();
    _exit(signal_number == SIGINT ? 0 : 128 + signal_number);
}

static void resized(int signal_number)
{
    (void)signal_number; /* it only has to interrupt poll, so that the screen is redrawn */
}

static void set_handler(int signal_number, void (*handler)(int))
{
    const struct sigaction action = {.sa_handler = handler};
    sigaction(signal_number, &action, NULL);
}

static bool setup_terminal(void)
{
    if (!isatty(STDOUT_FILENO) || tcgetattr(STDIN_FILENO, &saved_termios) != 0)
        return false;
    struct termios raw = saved_termios;
    raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    set_handler(SIGINT, interrupted);
    set_handler(SIGTERM, interrupted);
    set_handler(SIGHUP, interrupted);
    set_handler(SIGWINCH, resized);
    signal(SIGTSTP, SIG_IGN);
    tcsetattr(STDIN_FILENO, TCSANOW, &raw);
    fputs(ENTER_SCREEN, stdout);
    fflush(stdout);
    return true;
}

/* --- the agent --- */

/* Fetches a new report, reconnecting if necessary. The old one is kept if that fails. */
static void refresh(struct screen *screen)
{
    const struct client_options *options = screen->options;
    struct status_report fresh;
    buffer_reset(&screen->problem);
    if (!screen->client)
        screen->client = agent_outage_connect(&screen->outage, options, NULL, &screen->problem);
    if (!screen->client)
        return;
    if (status_report_fetch(&fresh, screen->client, &screen->problem)) {
        status_report_fini(&screen->report);
        screen->report = fresh;
        screen->has_report = true;
        screen->report_time = (uint64_t)time(NULL);
        return;
    }
    status_report_fini(&fresh);
    rpc_client_free(screen->client);
    screen->client = NULL;
}

/* --- drawing --- */

/* The key that selects each sort order, and its name in the help line. */
static const struct {
    char key;
    const char *name;
} orders[] = {
    [ORDER_STATUS] = {'s', "status"},
    [ORDER_NAME] = {'n', "name"},
    [ORDER_SINCE] = {'t', "since"},
    [ORDER_FAILURES] = {'f', "failures"},
};

/* Lists the keys, with the current sort order in brackets. It fits into 80 columns, and a narrower
 * terminal still shows how to quit. */
static void write_help_line(const struct screen *screen, struct styled_text *text)
{
    if (screen->typing) {
        styled_printf(text, STYLE_TITLE, "Filter: %s_  (Enter: done, Esc: show all)",
                      screen->view.filter);
        styled_end_line(text);
        return;
    }
    styled_put(text, STYLE_FAINT, span_text("q quit  / filter  Enter details  Sort: "));
    for (size_t i = 0; i < sizeof orders / sizeof orders[0]; i++)
        styled_printf(text, STYLE_FAINT, i == screen->view.order ? "[%c %s]" : " %c %s ",
                      orders[i].key, orders[i].name);
    styled_end_line(text);
    if (*screen->view.filter) {
        styled_printf(text, STYLE_TITLE, "Showing only %s", screen->view.filter);
        styled_end_line(text);
    }
}

/* Replaces the headline during an outage, because an old verdict must not pass for a current one. */
static void write_outage(const struct screen *screen, uint64_t now, struct styled_text *text)
{
    char age[AGE_SIZE];
    styled_put(text, STYLE_BAD, span_text("The agent does not answer: "));
    styled_put(text, STYLE_BAD, buffer_span(&screen->problem));
    styled_end_line(text);
    if (!screen->has_report)
        return;
    styled_printf(text, STYLE_WARNING, "The data below is %s old",
                  status_age(screen->report_time, now, age));
    styled_end_line(text);
}

static void write_headline(const struct status_report *report, struct styled_text *text)
{
    size_t findings = json_array_size(report->findings);
    status_write_headline(report, text);
    if (findings <= 1)
        return;
    styled_printf(text, STYLE_WARNING, "and %zu more; run serf status for details and fixes",
                  findings - 1);
    styled_end_line(text);
}

/* Says which part of the table is visible, if not all of it fits. */
static void write_position(const struct status_view *view, struct styled_text *text)
{
    if (view->details || view->count <= view->rows)
        return;
    styled_printf(text, STYLE_FAINT, "Rows %zu-%zu of %zu; scroll with the arrow keys",
                  view->first + 1, view->first + view->rows, view->count);
    styled_end_line(text);
}

/* If a member's details have more lines than the screen, replaces the last visible one with a
 * count of the rest. */
static void mark_hidden_lines(struct styled_text *text, size_t height)
{
    size_t lines = count_lines(buffer_span(text->out)), end = 0;
    if (lines <= height)
        return;
    for (size_t kept = 0; kept < height - 1; end++)
        kept += text->out->data[end] == '\n';
    buffer_truncate(text->out, end);
    styled_printf(text, STYLE_FAINT, STYLED_ELLIPSIS " %zu more lines", lines - height + 1);
    styled_end_line(text);
}

static void write_screen(struct screen *screen, size_t height, struct styled_text *text)
{
    const struct status_context context = {.address = screen->options->address,
                                           .now = (uint64_t)time(NULL)};
    if (screen->problem.size > 0)
        write_outage(screen, context.now, text);
    else if (screen->has_report)
        write_headline(&screen->report, text);
    if (screen->has_report)
        status_write_summary(&screen->report, &context, text);
    write_help_line(screen, text);
    /* The table needs lines for its heading, at least one member and the position. */
    size_t used = count_lines(buffer_span(text->out));
    if (!screen->has_report || height < used + 3)
        return;
    status_write_table(&screen->report, context.now, &screen->view, height - used - 1, text);
    write_position(&screen->view, text);
    mark_hidden_lines(text, height);
}

/* Prints a frame. Each line erases what remains of the old one. The last has no newline, which
 * would scroll the screen. */
static void show(const struct buffer *text, size_t height)
{
    fputs("\x1b[H", stdout);
    for (size_t i = 0; i < text->size && height > 0; i++) {
        if (text->data[i] != '\n') {
            putchar(text->data[i]);
            continue;
        }
        height--;
        fputs(i + 1 < text->size && height > 0 ? "\x1b[K\r\n" : "\x1b[K", stdout);
    }
    fputs("\x1b[J", stdout);
    fflush(stdout);
}

static void draw(struct screen *screen)
{
    struct winsize size = {};
    BUFFER(out, SCREEN_SIZE_MAX);
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0 || size.ws_row == 0)
        size = (struct winsize){.ws_col = 80, .ws_row = 24};
    struct styled_text text = {
        .out = &out, .color = styled_color_wanted(STDOUT_FILENO), .width = size.ws_col};
    write_screen(screen, size.ws_row, &text);
    show(&out, size.ws_row);
}

/* --- keyboard input --- */

/* Removes the last UTF-8 character. */
static void erase(char *text)
{
    size_t size = strlen(text);
    while (size > 0 && ((unsigned char)text[size - 1] & 0xc0) == 0x80)
        size--;
    text[size > 0 ? size - 1 : 0] = '\0';
}

static void edit_filter(struct screen *screen, char key)
{
    size_t size = strlen(screen->view.filter);
    if (key == '\n' || key == '\r') {
        screen->typing = false;
    } else if (key == '\x1b') {
        screen->typing = false;
        screen->view.filter[0] = '\0';
    } else if (key == '\x7f' || key == '\b') {
        erase(screen->view.filter);
    } else if ((unsigned char)key >= ' ' && key != '\x7f' && size + 1 < STATUS_FILTER_SIZE) {
        screen->view.filter[size] = key;
        screen->view.filter[size + 1] = '\0';
    }
}

static void move(struct status_view *view, long rows)
{
    long selected = (long)view->selected + rows;
    view->selected = selected > 0 ? (size_t)selected : 0;
}

static void press(struct screen *screen, char key)
{
    if (screen->typing) {
        edit_filter(screen, key);
        return;
    }
    for (size_t i = 0; i < sizeof orders / sizeof orders[0]; i++)
        if (orders[i].key == key)
            screen->view.order = (enum status_order)i;
    if (key == '/') {
        screen->typing = true;
        screen->view.filter[0] = '\0';
    }
    if (key == '\n' || key == '\r')
        screen->view.details = !screen->view.details;
    if (key == '\x1b')
        screen->view.details = false;
    if (key == 'j' || key == 'k')
        move(&screen->view, key == 'j' ? 1 : -1);
    screen->quit = key == 'q';
}

/* Handles the escape sequences of the arrow, page, Home and End keys. Returns the length of the
 * sequence at the start of `keys`, or 0 if there is none. */
static size_t press_special(struct screen *screen, const char *keys, size_t count)
{
    static const struct {
        const char *sequence;
        int rows, pages; /* to move by */
    } moves[] = {{"\x1b[A", -1, 0},        {"\x1b[B", 1, 0},        {"\x1b[5~", 0, -1},
                 {"\x1b[6~", 0, 1},        {"\x1b[H", -INT_MAX, 0}, {"\x1b[F", INT_MAX, 0},
                 {"\x1b[1~", -INT_MAX, 0}, {"\x1b[4~", INT_MAX, 0}};
    for (size_t i = 0; i < sizeof moves / sizeof moves[0] && !screen->typing; i++) {
        size_t size = strlen(moves[i].sequence);
        if (count < size || memcmp(keys, moves[i].sequence, size) != 0)
            continue;
        move(&screen->view, moves[i].rows + (long)screen->view.rows * moves[i].pages);
        return size;
    }
    return 0;
}

/* Handles input until the next refresh is due. */
static void read_keys(struct screen *screen)
{
    char keys[64];
    uint64_t deadline = loop_now() + (uint64_t)REFRESH_MS * NANOSECONDS_PER_MS;
    while (!screen->quit && loop_now() < deadline) {
        struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
        if (poll(&input, 1, loop_milliseconds_until(deadline)) > 0) {
            ssize_t count = read(STDIN_FILENO, keys, sizeof keys);
            screen->quit = count == 0 || (count < 0 && errno != EINTR);
            for (ssize_t i = 0; i < count && !screen->quit;) {
                size_t special = press_special(screen, keys + i, (size_t)(count - i));
                if (special == 0)
                    press(screen, keys[i]);
                i += special > 0 ? (ssize_t)special : 1;
            }
        }
        draw(screen);
    }
}

int status_screen_run(const struct client_options *options, int64_t agent_timeout,
                      struct rpc_client **client)
{
    struct screen screen = {.options = options,
                            .outage = {.timeout = agent_timeout},
                            .problem = {.maximum = CLI_ERROR_SIZE_MAX}};
    if (!setup_terminal()) {
        advise("-watch needs a terminal; in a script, use serf watch, which prints one line per "
               "change");
        return 1;
    }
    screen.client = *client;
    *client = NULL;
    while (!screen.quit) {
        refresh(&screen);
        if (screen.client)
            agent_outage_end(&screen.outage);
        else
            agent_outage_begin(&screen.outage);
        if (agent_outage_is_expired(&screen.outage))
            break;
        draw(&screen);
        read_keys(&screen);
    }
    restore_terminal();
    int status = screen.quit ? 0 : agent_outage_give_up(&screen.outage, &screen.problem);
    status_report_fini(&screen.report);
    rpc_client_free(screen.client);
    buffer_fini(&screen.problem);
    return status;
}
