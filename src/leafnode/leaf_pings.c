/* PINGs: whether the other side is there, and the round trip time. */
#include "leafnode/leaf_private.h"

void leaf_adapt_compression(LeafConn *leaf) {
    if (compression_is_on(leaf->compression.mode) && conn_is_open(&leaf->conn))
        compression_codec_set_level(leaf->conn.codec,
                                    compression_level(&leaf->compression, leaf->rtt_ns));
}

void leaf_on_pong(LeafConn *leaf) {
    if (leaf->pongs < leaf->pings.len)
        leaf->sent_after_ns = leaf->pings.at[leaf->pongs++];
    if (leaf->pongs == leaf->pings.len) {
        vec_clear(&leaf->pings);
        leaf->pongs = 0;
    }
    if (leaf->pings_out) {
        uint64_t now_ns = leaf->leafnodes->home->now_ns;
        leaf->rtt_ns = now_ns > leaf->rtt_start_ns ? now_ns - leaf->rtt_start_ns : 1;
        leaf_adapt_compression(leaf);
    }
    leaf->pings_out = 0;
}

void leaf_ping(LeafConn *leaf) {
    vec_push(&leaf->pings, clock_mono_ns());
    conn_append(&leaf->conn, LIT("PING\r\n"));
}

void leaf_start_pings(LeafConn *leaf) {
    Worker *home = leaf->leafnodes->home;
    uint64_t interval = leaf->leafnodes->facts->ping_interval_ns;
    uint64_t first = LEAF_FIRST_PING_NS + rand_below(&home->rand, LEAF_FIRST_PING_NS / 5);
    timer_set(home, &leaf->timer, home->now_ns + (interval < first ? interval : first));
}

void leaf_on_ping_interval(LeafConn *leaf) {
    const LeafFacts *facts = leaf->leafnodes->facts;
    Worker *home = leaf->leafnodes->home;
    if (conn_is_paused(&leaf->conn)) { /* its PONG would not be read */
        timer_set(home, &leaf->timer, home->now_ns + facts->ping_interval_ns);
        return;
    }
    if (leaf->pings_out + 1 > facts->ping_max || leaf->pings.len > LEAF_PINGS_MAX) {
        leaf->leafnodes->stale_connections++;
        leaf_close(leaf, "Stale Connection", "Stale Connection");
        return;
    }
    /* A PONG is no sign of life of its own: or each second PING would be left out. */
    bool is_caught_up = home->now_ns - leaf->conn.last_input_ns >= facts->ping_interval_ns ||
                        leaf->conn.last_input_ns == leaf->rtt_start_ns + leaf->rtt_ns;
    bool needs_rtt = leaf->rtt_ns == 0 ||
                     (leaf->compression.mode == COMPRESSION_S2_AUTO && leaf->pings_out == 0);
    if (is_caught_up || needs_rtt) {
        leaf->pings_out++;
        leaf->rtt_start_ns = home->now_ns;
        leaf_ping(leaf);
    }
    timer_set(home, &leaf->timer, home->now_ns + facts->ping_interval_ns);
}
