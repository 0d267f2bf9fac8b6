/* The page at "/": web_ui.html with its style and its script, as one file. */
#ifndef WEB_UI_WEB_UI_H
#define WEB_UI_WEB_UI_H

#include <stddef.h>
#include <stdint.h>

extern const uint8_t web_ui_bytes[];
extern const size_t web_ui_size;

/* Lines of an HTTP answer's head. Under them a browser runs only what is in the page, and loads
 * nothing from elsewhere. */
extern const char web_ui_headers[];

#endif
