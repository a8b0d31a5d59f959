#include "raft/env/s3/s3_xml.h"

#include <expat.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define TEXT_MAX 16384 /* a session token has about 1 to 4 KiB */

struct reading {
    XML_Parser parser;
    s3_xml_cb cb;
    void *data;
    char path[256];
    char text[TEXT_MAX];
    size_t text_size;
    bool too_deep;
};

static void on_start(void *arg, const XML_Char *name, const XML_Char **attributes)
{
    struct reading *r = arg;
    size_t at = strlen(r->path);

    if ((size_t)snprintf(r->path + at, sizeof r->path - at, "/%s", name) >= sizeof r->path - at) {
        r->too_deep = true;
        XML_StopParser(r->parser, XML_FALSE);
    }
    r->text_size = 0;
}

static void on_text(void *arg, const XML_Char *text, int length)
{
    struct reading *r = arg;
    size_t room = sizeof r->text - 1 - r->text_size;
    size_t n = (size_t)length < room ? (size_t)length : room;

    memcpy(r->text + r->text_size, text, n);
    r->text_size += n;
}

static void on_end(void *arg, const XML_Char *name)
{
    struct reading *r = arg;

    if (r->too_deep) {
        return;
    }
    r->text[r->text_size] = '\0';
    r->cb(r->data, r->path + 1, r->text);
    r->path[strlen(r->path) - strlen(name) - 1] = '\0';
    r->text_size = 0;
}

bool s3_xml_read(const char *xml, size_t size, s3_xml_cb cb, void *data)
{
    struct reading r = {.parser = XML_ParserCreate(NULL), .cb = cb, .data = data};
    size_t blanks = strspn(xml, " \t\r\n"); /* S3 sends them while a long copy runs */
    bool complete;

    if (r.parser == NULL) {
        return false;
    }
    XML_SetUserData(r.parser, &r);
    XML_SetElementHandler(r.parser, on_start, on_end);
    XML_SetCharacterDataHandler(r.parser, on_text);
    complete = XML_Parse(r.parser, xml + blanks, (int)(size - blanks), XML_TRUE) == XML_STATUS_OK;
    XML_ParserFree(r.parser);
    return complete;
}

void s3_copy_printable(char *out, size_t size, const char *text)
{
    (void)snprintf(out, size, "%s", text);
    for (char *p = out; *p != '\0'; p++) {
        if (*p < ' ' || *p > '~') {
            *p = '?';
        }
    }
}

static void on_error_element(void *data, const char *path, const char *text)
{
    static const char sts[] = "ErrorResponse/";
    struct s3_error *e = data;

    if (strncmp(path, sts, strlen(sts)) == 0) {
        path += strlen(sts);
    }
    if (strcmp(path, "Error/Code") == 0) {
        s3_copy_printable(e->code, sizeof e->code, text);
    } else if (strcmp(path, "Error/Message") == 0) {
        s3_copy_printable(e->message, sizeof e->message, text);
    }
}

void s3_xml_error(const char *xml, size_t size, struct s3_error *out)
{
    *out = (struct s3_error){0};
    (void)s3_xml_read(xml, size, on_error_element, out);
}

int64_t s3_parse_time(const char *text)
{
    struct tm parts = {0};

    return strptime(text, "%Y-%m-%dT%H:%M:%S", &parts) == NULL ? 0 : (int64_t)timegm(&parts) * 1000;
}
