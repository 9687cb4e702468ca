//go:build wavetank

package main

// This file sends plain JSON to JetStream's API, which works with every release of the server.

import (
	"context"
	"encoding/json"
	"maps"
	"strconv"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

const apiPrefix = "$JS.API."

// release is the server's minor version, such as 15 for 2.15.3.
var release, _ = strconv.Atoi(strings.Split(server.VERSION, ".")[1])

// firstRelease lists the fields that older releases would reject or ignore.
var firstRelease = map[string]int{
	"allow_msg_ttl": 11, "subject_delete_marker_ttl": 11,
	"priority_groups": 11, "priority_policy": 11, "priority_timeout": 11,
	"allow_atomic": 12, "allow_msg_counter": 12, "allow_msg_schedules": 12, "persist_mode": 12,
	"allow_batched": 14,
}

type object map[string]any

// with returns a changed copy, without the fields that this release lacks.
func (o object) with(changes ...object) object {
	result := maps.Clone(o)
	for _, change := range changes {
		maps.Copy(result, change)
	}
	maps.DeleteFunc(result, func(field string, _ any) bool { return firstRelease[field] > release })
	return result
}

func (o object) message(subject string) *nats.Msg {
	message := nats.NewMsg(subject)
	if len(o) > 0 {
		message.Data, _ = json.Marshal(o) // It holds only plain values.
	}
	return message
}

// request returns the error in the response, or else decodes it into result, which may be nil.
func request(ctx context.Context, connection *nats.Conn, message *nats.Msg, result any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	reply, err := connection.RequestMsgWithContext(ctx, message)
	if err != nil || len(reply.Data) == 0 && result == nil {
		return err
	}
	var response server.ApiResponse
	if err := json.Unmarshal(reply.Data, &response); err != nil {
		return err
	} else if response.Error != nil || result == nil {
		return response.ToError()
	}
	return json.Unmarshal(reply.Data, result)
}

func api(ctx context.Context, endpoint string, body object, result any) error {
	return request(ctx, client.Load(), body.message(apiPrefix+endpoint), result)
}

var monitoringEndpoints = []string{"ACCOUNTZ", "CONNZ", "HEALTHZ", "JSZ", "ROUTEZ", "STATSZ", "SUBSZ", "VARZ"}

// monitor asks a monitoring endpoint of this server.
func monitor(ctx context.Context, endpoint string, body object, result any) error {
	return request(ctx, operator.Load(), body.message("$SYS.REQ.SERVER."+running.Load().ID()+"."+endpoint), result)
}

// putConsumer creates or updates a consumer.
func putConsumer(ctx context.Context, stream, name string, config object) error {
	return api(ctx, "CONSUMER.CREATE."+stream+"."+name, object{"stream_name": stream, "config": config}, nil)
}

// receive calls start with a new inbox. It then handles messages until handle returns false, or none arrives.
func receive(ctx context.Context, start func(inbox string) error, handle func(*nats.Msg) bool) error {
	inbox := nats.NewInbox()
	subscription, err := client.Load().SubscribeSync(inbox + ".>")
	if err != nil {
		return err
	}
	defer subscription.Unsubscribe()
	if err := start(inbox + ".in"); err != nil {
		return err
	}
	for ctx.Err() == nil {
		if message, err := subscription.NextMsg(requestTimeout); err != nil || !handle(message) {
			return err
		}
	}
	return ctx.Err()
}

// requestMany sends a request that has several responses.
func requestMany(ctx context.Context, endpoint string, body object, handle func(*nats.Msg) bool) error {
	return receive(ctx, func(inbox string) error {
		message := body.message(apiPrefix + endpoint)
		message.Reply = inbox
		return client.Load().PublishMsg(message)
	}, handle)
}
