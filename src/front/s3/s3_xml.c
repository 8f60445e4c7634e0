#include "front/s3/s3_xml.h"

#include <expat.h>

#include "base/ascii.h"
#include "base/assert.h"
#include "base/utf8.h"
#include "io/clock.h"
#include "proto/timefmt.h"

/* Parsing. */

typedef struct OpenElement {
    XmlElement *element, *last_child;
} OpenElement;

typedef struct TreeBuilder {
    XML_Parser parser;
    Arena *arena;
    OpenElement open[S3_XML_DEPTH_MAX];
    size_t depth, nodes;
    Buf text; /* since the last start tag */
    bool has_advanced, is_refused;
} TreeBuilder;

/* expat may call a few more handlers before it stops. */
static void refuse(TreeBuilder *builder) {
    builder->is_refused = true;
    (void)XML_StopParser(builder->parser, XML_FALSE);
}

static void on_start(void *cookie, const XML_Char *name, const XML_Char **attributes) {
    TreeBuilder *builder = cookie;
    builder->has_advanced = true;
    builder->nodes++;
    for (size_t i = 0; attributes[i]; i += 2)
        builder->nodes++;
    if (builder->is_refused || builder->depth == S3_XML_DEPTH_MAX ||
        builder->nodes > S3_XML_NODES_MAX)
        return refuse(builder);

    const char *colon = strrchr(name, ':');
    XmlElement *element = arena_alloc(builder->arena, sizeof *element);
    *element = (XmlElement){
        .name = arena_copy(builder->arena, slice_of_text(colon ? colon + 1 : name)),
        .text = LIT(""),
    };
    if (builder->depth > 0) {
        OpenElement *parent = &builder->open[builder->depth - 1];
        if (parent->last_child)
            parent->last_child->next = element;
        else
            parent->element->first = element;
        parent->last_child = element;
    }
    builder->open[builder->depth++] = (OpenElement){element, NULL};
    buf_clear(&builder->text);
}

static void on_end(void *cookie, const XML_Char *name) {
    TreeBuilder *builder = cookie;
    (void)name;
    builder->has_advanced = true;
    if (builder->is_refused)
        return;
    XmlElement *element = builder->open[--builder->depth].element;
    if (element->first == NULL && builder->text.len > 0)
        element->text = arena_copy(builder->arena, buf_slice(&builder->text));
}

static void on_text(void *cookie, const XML_Char *text, int len) {
    TreeBuilder *builder = cookie;
    builder->has_advanced = true;
    buf_append_bytes(&builder->text, text, (size_t)len);
}

static void on_doctype(void *cookie, const XML_Char *name, const XML_Char *system_id,
                       const XML_Char *public_id, int has_subset) {
    (void)name, (void)system_id, (void)public_id, (void)has_subset;
    refuse(cookie);
}

/* In pieces, to notice a huge tag before expat has allocated memory for all its attributes. */
static bool parse_pieces(TreeBuilder *builder, Slice rest) {
    do {
        Slice piece = slice_first(rest, S3_XML_TAG_BYTES);
        rest = slice_from_at(rest, piece.len);
        builder->has_advanced = rest.len == 0;
        if (XML_Parse(builder->parser, piece.ptr, (int)piece.len, rest.len == 0) != XML_STATUS_OK ||
            !builder->has_advanced)
            return false;
    } while (rest.len > 0);
    return true;
}

Status xml_parse(Slice document, Arena *arena, const XmlElement **out_root) {
    /* Documents that were written into a program's source often begin with a line break. */
    while (document.len > 0 && ascii_is_blank(document.ptr[0]))
        document = slice_from_at(document, 1);
    if (document.len == 0 || document.len > S3_XML_BYTES_MAX)
        return ERR_CORRUPT;
    TreeBuilder builder = {.parser = XML_ParserCreate(NULL), .arena = arena};
    ASSERT(builder.parser != NULL);
    XML_SetUserData(builder.parser, &builder);
    XML_SetElementHandler(builder.parser, on_start, on_end);
    XML_SetCharacterDataHandler(builder.parser, on_text);
    XML_SetStartDoctypeDeclHandler(builder.parser, on_doctype);
    bool is_parsed = parse_pieces(&builder, document);
    XML_ParserFree(builder.parser);
    buf_done(&builder.text);
    if (!is_parsed)
        return ERR_CORRUPT;
    *out_root = builder.open[0].element;
    return OK;
}

const XmlElement *xml_child(const XmlElement *parent, const char *name) {
    const Slice wanted = slice_of_text(name);
    for (const XmlElement *child = parent ? parent->first : NULL; child; child = child->next)
        if (slice_equal(child->name, wanted))
            return child;
    return NULL;
}

/* Writing. */

static void open_tag(Buf *out, const char *name) {
    buf_append_char(out, '<');
    buf_append(out, slice_of_text(name));
    buf_append_char(out, '>');
}

static void close_tag(Buf *out, const char *name) {
    buf_append_lit(out, "</");
    buf_append(out, slice_of_text(name));
    buf_append_char(out, '>');
}

static bool is_plain(char c) {
    return c >= ' ' && c <= '~' && c != '<' && c != '>' && c != '&' && c != '"';
}

static bool is_line_space(uint32_t rune) {
    return rune == '\t' || rune == '\n' || rune == '\r';
}

static bool is_forbidden(uint32_t rune) {
    return (rune < ' ' && !is_line_space(rune)) || rune == 0xFFFE || rune == 0xFFFF;
}

bool xml_can_hold(Slice text) {
    while (text.len > 0) {
        uint32_t rune = 0;
        const size_t len = utf8_cut_rune(text, &rune);
        if (len == 0 || is_forbidden(rune))
            return false;
        text = slice_from_at(text, len);
    }
    return true;
}

static void write_rune(Buf *out, uint32_t rune, bool is_exact) {
    if (rune == '<')
        buf_append_lit(out, "&lt;");
    else if (rune == '>')
        buf_append_lit(out, "&gt;");
    else if (rune == '&')
        buf_append_lit(out, "&amp;");
    else if (rune == '"')
        buf_append_lit(out, "&quot;");
    else if (is_line_space(rune) || (is_forbidden(rune) && is_exact))
        buf_printf(out, "&#x%X;", (unsigned)rune);
    else
        utf8_append_rune(out, is_forbidden(rune) ? 0xFFFD : rune);
}

static void write_escaped(Buf *out, Slice text, bool is_exact) {
    while (text.len > 0) {
        size_t len = 0;
        while (len < text.len && is_plain(text.ptr[len]))
            len++;
        if (len > 0) {
            buf_append_bytes(out, text.ptr, len);
        } else {
            uint32_t rune = 0;
            len = utf8_cut_rune(text, &rune);
            write_rune(out, len ? rune : 0xFFFD, is_exact);
        }
        text = slice_from_at(text, len ? len : 1);
    }
}

void xml_add_text(Buf *out, const char *name, Slice text) {
    open_tag(out, name);
    write_escaped(out, text, false);
    close_tag(out, name);
}

void xml_add_key(Buf *out, const char *name, Slice key) {
    open_tag(out, name);
    write_escaped(out, key, true);
    close_tag(out, name);
}

void xml_add_u64(Buf *out, const char *name, uint64_t number) {
    open_tag(out, name);
    buf_append_u64(out, number);
    close_tag(out, name);
}

void xml_add_bool(Buf *out, const char *name, bool value) {
    xml_add_text(out, name, value ? LIT("true") : LIT("false"));
}

void xml_add_time(Buf *out, const char *name, int64_t time_ns) {
    xml_add_time_ms(out, name, time_ns - time_ns % NS_PER_S);
}

void xml_add_time_ms(Buf *out, const char *name, int64_t time_ns) {
    open_tag(out, name);
    time_write(out, time_ns > 0 ? time_ns - time_ns % NS_PER_S : 0);
    out->len--; /* its "Z" */
    buf_printf(out, ".%03dZ", time_ns > 0 ? (int)(time_ns % NS_PER_S / NS_PER_MS) : 0);
    close_tag(out, name);
}

void xml_add_etag(Buf *out, Slice etag) {
    buf_append_lit(out, "<ETag>&quot;");
    write_escaped(out, etag, false);
    buf_append_lit(out, "&quot;</ETag>");
}

void xml_add_owner(Buf *out, const char *name, Slice owner) {
    open_tag(out, name);
    xml_add_text(out, "ID", owner);
    xml_add_text(out, "DisplayName", owner);
    close_tag(out, name);
}
