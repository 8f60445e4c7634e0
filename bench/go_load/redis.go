package main

import (
	"flag"
	"math/rand/v2"
	"strconv"
)

var (
	fillText  = flag.String("fill", "", "Redis commands that run once for each key first")
	doText    = flag.String("do", "", "the Redis commands of one operation")
	script    = flag.String("script", "", "Lua, for those commands")
	waitsSync = flag.Bool("waitaof", false, "wait for one replica's sync after each write or pipeline")
	audience  = flag.Int("subs", 1, "subscribers")
)

// fill takes one reply for each request.
func (c *connection) fill(count int, request func(number int)) {
	const together = 10_000
	for first := 0; first < count; first += together {
		size := min(together, count-first)
		for i := range size {
			request(first + i)
		}
		for range size {
			c.reply()
		}
	}
}

func (c *connection) askForSync() {
	if *waitsSync {
		c.send("WAITAOF", "1", "1", "0")
	}
}

func (c *connection) awaitSync() {
	if *waitsSync {
		synced := c.reply().([]any)
		expect("a sync on the primary and a replica", synced[0] == 1 && synced[1].(int) >= 1, true)
	}
}

func redisFill() figures {
	c, before := dial(), readUsage()
	for _, fill := range parseCommands(*fillText) {
		c.fill(*keys, func(key int) { fill.send(c, key) })
	}
	c.askForSync()
	c.awaitSync()
	return since(before, *keys)
}

// redisCommands lets each client send a window of operations, and then read all their replies.
func redisCommands() figures {
	redisFill()
	clients, commands := dialAll(*conns), parseCommands(*doText)
	result, _ := inParallel(*conns, *window, func(client, _ int) {
		c, drawn := clients[client], make([]int, *window*len(commands))
		for i := range drawn {
			drawn[i] = rand.IntN(*keys)
			commands[i%len(commands)].send(c, drawn[i])
		}
		c.askForSync()
		for i, key := range drawn {
			commands[i%len(commands)].check(c.reply(), key)
		}
		c.awaitSync()
	})
	return result
}

// redisScan counts each key of a whole iteration as an operation.
func redisScan() figures {
	redisFill()
	c := dial()
	result, _ := inParallel(1, *keys, func(_, _ int) {
		seen := make(map[string]bool, *keys)
		for cursor := "0"; ; {
			page := c.ask("SCAN", cursor, "COUNT", "100").([]any)
			for _, key := range page[1].([]any) {
				seen[string(key.([]byte))] = true
			}
			if cursor = string(page[0].([]byte)); cursor == "0" {
				break
			}
		}
		expect("keys of a scan", len(seen), *keys)
	})
	return result
}

// redisChannel counts each delivery as an operation.
func redisChannel() figures {
	sender, receivers := dial(), dialAll(*audience)
	for _, c := range receivers {
		c.ask("SUBSCRIBE", "news")
	}
	result, _ := inParallel(1, *window**audience, func(_, key int) {
		sender.fill(*window, func(number int) { sender.send("PUBLISH", "news", value(key, number)) })
		for _, c := range receivers {
			for number := range *window {
				expect("the next message", counterOf(key, c.reply().([]any)[2].([]byte)), number)
			}
		}
	})
	return result
}

func (c *connection) counter(key int) int {
	return counterOf(key, c.ask("GET", keyName(key)).([]byte))
}

func redisSwap() figures {
	clients := dialAll(*conns)
	clients[0].fill(*keys, func(key int) { clients[0].send("SET", keyName(key), value(key, 0)) })
	result, wins := inParallel(*conns, 1, func(client, key int) {
		for c, hasWon := clients[client], false; !hasWon; {
			old := c.counter(key)
			c.send("SET", keyName(key), value(key, old+1), "IFEQ", value(key, old))
			c.askForSync()
			hasWon = c.reply() == "OK"
			c.awaitSync()
		}
	})
	sum := 0
	for key := range *keys {
		sum += clients[0].counter(key)
	}
	expect("the sum of the counters", sum, wins)
	return result
}

// redisPull acknowledges each batch with one command.
func redisPull() figures {
	c := dial()
	c.fill(*messages, func(number int) { c.send("XADD", "stream", "*", "v", value(0, number)) })
	c.ask("XGROUP", "CREATE", "stream", "group", "0")
	asked, got, before := 0, 0, readUsage()
	for acks := 0; acks < *messages; {
		for ; asked < min(*messages, got+*window**batch); asked += *batch {
			c.send("XREADGROUP", "GROUP", "group", "c", "COUNT", strconv.Itoa(*batch), "STREAMS", "stream", ">")
		}
		reply := c.reply()
		if count, isAck := reply.(int); isAck {
			acks += count
			continue
		}
		ack := []any{"XACK", "stream", "group"}
		for _, entry := range reply.([]any)[0].([]any)[1].([]any) {
			id, fields := entry.([]any)[0], entry.([]any)[1].([]any)
			expect("the next message", counterOf(0, fields[1].([]byte)), got)
			ack = append(ack, id)
			got++
		}
		c.send(ack...)
	}
	return since(before, got)
}
