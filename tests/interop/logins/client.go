// Logs in with nats.go in each way that stdin lists, and prints who the server says that it is.
package main

import (
	"encoding/json"
	"log"
	"os"
	"time"

	"github.com/nats-io/nats.go"
)

const patience = 10 * time.Minute

type way struct{ URL, CA, User, Password, Token, Seed, Creds, Cert, Key string }

func whoAmI(w way) (string, error) {
	options := []nats.Option{nats.RootCAs(w.CA), nats.Timeout(patience), nats.UserInfo(w.User, w.Password), nats.Token(w.Token)}
	if w.Creds != "" {
		options = append(options, nats.UserCredentials(w.Creds))
	}
	if w.Cert != "" {
		options = append(options, nats.ClientCert(w.Cert, w.Key))
	}
	if w.Seed != "" {
		option, err := nats.NkeyOptionFromSeed(w.Seed)
		if err != nil {
			return "", err
		}
		options = append(options, option)
	}
	client, err := nats.Connect(w.URL, options...)
	if err != nil {
		return "", err
	}
	defer client.Close()
	reply, err := client.Request("$SYS.REQ.USER.INFO", nil, patience)
	if err != nil {
		return "", err
	}
	return string(reply.Data), nil
}

func main() {
	var ways []way
	if err := json.NewDecoder(os.Stdin).Decode(&ways); err != nil {
		log.Fatal(err)
	}
	var answers []string
	for _, w := range ways {
		answer, err := whoAmI(w)
		if err != nil {
			answer = err.Error()
		}
		answers = append(answers, answer)
	}
	if err := json.NewEncoder(os.Stdout).Encode(answers); err != nil {
		log.Fatal(err)
	}
}
