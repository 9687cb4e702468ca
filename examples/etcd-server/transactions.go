//go:build wavetank

package main

// A transaction is atomic and linearizable. So two keys that only change together are always equal.

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"wavetank/service"
)

const left, right = "left", "right"

// A pair is what a transaction has read or left, at the revision of its response.
type pair struct {
	Left, Right string
	Revision    int64
}

// writePair sets or deletes both keys. A transaction may also read an earlier revision.
func writePair(ctx context.Context, choice uint64) error {
	d := newDice(choice)
	value := fmt.Sprint(choice)
	operations := []clientv3.Op{clientv3.OpPut(left, value), clientv3.OpPut(right, value)}
	if d.oneIn(2) {
		value = ""
		operations = []clientv3.Op{clientv3.OpDelete(left), clientv3.OpDelete(right)}
	}
	if d.oneIn(16) {
		now, err := localRevision(ctx)
		if err != nil {
			return err
		}
		past := max(1, now-d.distance())
		fmt.Println("the transaction also reads revision", past)
		operations = append(operations, clientv3.OpGet(left, clientv3.WithRev(past)))
	}
	response, err := client().Txn(ctx).Then(operations...).Commit()
	if err == nil {
		service.Record(ctx, pair{value, value, response.Header.Revision})
	}
	return err
}

// readPair reads both keys. Some clients are impatient.
func readPair(ctx context.Context, choice uint64) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second>>newDice(choice).IntN(5))
	defer cancel()
	response, err := client().Txn(ctx).Then(clientv3.OpGet(left), clientv3.OpGet(right)).Commit()
	if err != nil {
		return err
	}
	var values [2]string
	for i := range values {
		for _, found := range response.Responses[i].GetResponseRange().Kvs {
			values[i] = string(found.Value)
		}
	}
	service.Record(ctx, pair{values[0], values[1], response.Header.Revision})
	return nil
}

func checkPairs(history []service.Call) error {
	type result struct {
		call service.Call
		pair
	}
	var results []result
	for _, call := range history {
		if call.Err == nil && (call.Name == "write-pair" || call.Name == "read-pair") {
			results = append(results, result{call, service.Values[pair](call)[0]})
		}
	}
	for i, later := range results {
		if later.Left != later.Right {
			return fmt.Errorf("a transaction is not atomic: %v has read %+v", later.call, later.pair)
		}
		for _, earlier := range results[:i] {
			isStale := earlier.call.End < later.call.Start && later.Revision < earlier.Revision
			if isStale || later.Revision == earlier.Revision && later.pair != earlier.pair {
				return fmt.Errorf("transactions are not linearizable: %v has seen %+v, and then %v has seen %+v",
					earlier.call, earlier.pair, later.call, later.pair)
			}
		}
	}
	return nil
}
