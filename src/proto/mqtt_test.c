#include "proto/mqtt.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/mem.h"
#include "proto/mqtt_topic.h"
#include "proto/subject.h"

static const Slice CONNECT = LIT("\x10\x1a\0\4MQTT\4\xee\0\x3c\0\2id\0\1w\0\1x\0\1u\0\1p");

static void a_packet_is_parsed_when_its_last_byte_has_come(void **state) {
    MqttPacket packet;
    MqttError error;
    size_t size;

    for (size_t len = 0; len < CONNECT.len; len++) {
        assert_int_equal(mqtt_parse(slice_first(CONNECT, len), &packet, &size, &error), ERR_AGAIN);
        assert_int_equal(size, len < 2 ? 0 : CONNECT.len);
    }
    assert_int_equal(mqtt_parse(CONNECT, &packet, &size, &error), OK);
    const MqttConnect *connect = &packet.connect;
    assert_true(slice_equal(connect->client_id, LIT("id")) && connect->is_clean);
    assert_true(slice_equal(connect->user, LIT("u")) && slice_equal(connect->password, LIT("p")));
    assert_true(slice_equal(connect->will.topic, LIT("w")) && connect->will.is_retained);
    assert_true(slice_equal(connect->will.payload, LIT("x")) && connect->will.qos == 1);
    assert_int_equal(connect->keep_alive_s, 60);
}

static void no_field_reaches_into_the_next_packet(void **state) {
    char *bytes = mem_copy(CONNECT.ptr, CONNECT.len);
    MqttPacket packet;
    MqttError error;
    size_t size;

    while (bytes[1]-- > 0) {
        assert_int_equal(mqtt_parse(slice_from(bytes, CONNECT.len), &packet, &size, &error),
                         ERR_SYNTAX);
        assert_string_equal(error.text, "a field is longer than its packet");
    }
    mem_free(bytes);
}

static void a_length_takes_as_few_bytes_as_it_can(void **state) {
    static const struct {
        size_t length;
        Slice bytes;
    } cases[] = {{127, LIT("\x30\x7f\0\1t")},
                 {128, LIT("\x30\x80\1\0\1t")},
                 {16383, LIT("\x30\xff\x7f\0\1t")},
                 {16384, LIT("\x30\x80\x80\1\0\1t")},
                 {268435455, LIT("\x30\xff\xff\xff\x7f\0\1t")}};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const MqttPublish publish = {.topic = LIT("t"), .payload.len = cases[i].length - 3};
        char room[MQTT_PUBLISH_HEAD_BYTES + 1];
        const Slice head = slice_from(room, mqtt_write_publish_head(room, &publish));
        MqttPacket packet;
        MqttError error;
        size_t size;
        assert_true(slice_equal(head, cases[i].bytes));
        assert_int_equal(mqtt_parse(head, &packet, &size, &error), ERR_AGAIN);
        assert_int_equal(size, head.len + publish.payload.len);
    }
}

static void every_short_topic_has_a_subject_that_leads_back_to_it(void **state) {
    for (unsigned number = 1; number < 100000; number++) {
        Buf topic = {0}, subject = {0}, back = {0};
        for (unsigned rest = number; rest > 0; rest = (rest - 1) / 6)
            buf_append_char(&topic, "/. %20"[(rest - 1) % 6]);
        assert_int_equal(mqtt_topic_to_subject(buf_slice(&topic), false, &subject), OK);
        assert_true(subject_is_literal(buf_slice(&subject)));
        mqtt_subject_to_topic(buf_slice(&subject), &back);
        assert_string_equal(buf_text(&back), buf_text(&topic));
        buf_done(&topic);
        buf_done(&subject);
        buf_done(&back);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_packet_is_parsed_when_its_last_byte_has_come),
        cmocka_unit_test(no_field_reaches_into_the_next_packet),
        cmocka_unit_test(a_length_takes_as_few_bytes_as_it_can),
        cmocka_unit_test(every_short_topic_has_a_subject_that_leads_back_to_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
