//go:build wavetank

package main

// The result of a conditional transaction or a query follows from a plain read at the same revision.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"wavetank/service"
)

const (
	rowPrefix = "row/"
	rowCount  = 16
	// A padded value spans several disk sectors, so a power loss can tear its WAL record.
	paddingBytes = 1500
)

type row struct {
	Value                      string
	Version, Created, Modified int64
}

type table map[string]row

func rowKey(i int) string { return fmt.Sprintf("%s%02d", rowPrefix, i) }

func unpadded(value []byte) string { return strings.TrimRight(string(value), " ") }

func newRow(kv *mvccpb.KeyValue) row {
	return row{unpadded(kv.Value), kv.Version, kv.CreateRevision, kv.ModRevision}
}

func newTable(kvs []*mvccpb.KeyValue) table {
	rows := table{}
	for _, kv := range kvs {
		rows[string(kv.Key)] = newRow(kv)
	}
	return rows
}

func (t table) observe(ctx context.Context, revision int64) {
	service.Agree(ctx, "rows", fmt.Sprint("revision ", revision), t)
}

// readTable reads the current revision or a recent one.
func readTable(ctx context.Context, d dice) (rows table, revision int64, err error) {
	response, err := frontend().Get(ctx, rowPrefix, clientv3.WithPrefix())
	if err != nil {
		return nil, 0, err
	}
	revision = response.Header.Revision
	if d.oneIn(2) {
		revision = max(1, revision-d.distance())
		response, err = frontend().Get(ctx, rowPrefix,
			clientv3.WithPrefix(), clientv3.WithRev(revision), clientv3.WithSerializable())
		if err != nil {
			return nil, 0, err
		}
	}
	rows = newTable(response.Kvs)
	rows.observe(ctx, revision)
	return rows, revision, nil
}

// condition returns a comparison, and a function that predicts its result.
func condition(d dice) (clientv3.Cmp, func(table) bool) {
	key, n := rowKey(d.IntN(rowCount)), d.Int64N(100)
	switch d.IntN(4) {
	case 0:
		return clientv3.Compare(clientv3.Version(key), "!=", 2), func(t table) bool { return t[key].Version != 2 }
	case 1:
		return clientv3.Compare(clientv3.CreateRevision(key), "=", 0), func(t table) bool { return t[key].Created == 0 }
	case 2:
		return clientv3.Compare(clientv3.ModRevision(key), "<", n), func(t table) bool { return t[key].Modified < n }
	}
	return clientv3.Compare(clientv3.Value(key), ">", "3"), func(t table) bool { return t[key].Value > "3" }
}

// edit writes or deletes a range in a nested transaction, and reads all rows before and after that.
func edit(ctx context.Context, choice uint64) error {
	d := newDice(choice)
	from, value := d.IntN(rowCount), fmt.Sprint(100+d.IntN(900))
	to := from + 1 + d.IntN(rowCount-from)
	var puts []clientv3.Op
	for i := from; i < to; i++ {
		padding := ""
		if d.oneIn(rowCount) {
			padding = strings.Repeat(" ", paddingBytes)
		}
		puts = append(puts, clientv3.OpPut(rowKey(i), value+padding, clientv3.WithPrevKV()))
	}
	deletion := clientv3.OpDelete(rowKey(from), clientv3.WithRange(rowKey(to)), clientv3.WithPrevKV())
	comparison, holds := condition(d)
	read := clientv3.OpGet(rowPrefix, clientv3.WithPrefix())
	inner := clientv3.OpTxn([]clientv3.Cmp{comparison}, puts, []clientv3.Op{deletion})
	response, err := frontend().Txn(ctx).Then(read, inner, read).Commit()
	if err != nil {
		return err
	}
	before := newTable(response.Responses[0].GetResponseRange().Kvs)
	after := newTable(response.Responses[2].GetResponseRange().Kvs)
	expected, revision := maps.Clone(before), response.Header.Revision
	for i := from; i < to; i++ {
		if old := before[rowKey(i)]; holds(before) {
			expected[rowKey(i)] = row{value, old.Version + 1, cmp.Or(old.Created, revision), revision}
		} else {
			delete(expected, rowKey(i))
		}
	}
	expect(ctx, maps.Equal(after, expected), "a transaction has a wrong effect", "%v instead of %v", after, expected)
	if !maps.Equal(before, after) {
		before.observe(ctx, revision-1)
	}
	after.observe(ctx, revision)
	return nil
}

// query reads with a limit, and either as a stream or sorted and filtered.
func query(ctx context.Context, choice uint64) error {
	d := newDice(choice)
	rows, revision, err := readTable(ctx, d)
	if err != nil {
		return err
	}
	keys, limit := slices.Sorted(maps.Keys(rows)), 1+d.IntN(rowCount)
	options := []clientv3.OpOption{clientv3.WithPrefix(), clientv3.WithRev(revision), clientv3.WithLimit(int64(limit))}
	read, order := getStream, strings.Compare
	if d.oneIn(2) {
		oldest := d.Int64N(revision)
		target, compare := sorting(d, rows)
		read, order = frontend().Get, func(a, b string) int { return compare(b, a) }
		options = append(options, clientv3.WithMinModRev(oldest), clientv3.WithSort(target, clientv3.SortDescend))
		keys = slices.DeleteFunc(keys, func(key string) bool { return rows[key].Modified < oldest })
		slices.SortFunc(keys, order)
	}
	isKeysOnly := d.oneIn(3)
	if isKeysOnly {
		options = append(options, clientv3.WithKeysOnly())
	}
	response, err := read(ctx, rowPrefix, options...)
	if err != nil {
		return err
	}
	expected := keys[:min(limit, len(keys))]
	isRight := slices.EqualFunc(response.Kvs, expected, func(kv *mvccpb.KeyValue, key string) bool {
		stored := rows[string(kv.Key)]
		if isKeysOnly {
			stored.Value = ""
		}
		// Ties may come in any order.
		return order(string(kv.Key), key) == 0 && newRow(kv) == stored
	})
	expect(ctx, isRight, "a query returns wrong rows", "%v instead of %v", newTable(response.Kvs), expected)
	expect(ctx, response.Count == int64(len(rows)) && response.More == (len(keys) > limit),
		"a query miscounts", "%d of %d rows, and more is %t at the limit %d", response.Count, len(rows), response.More, limit)
	return nil
}

func sorting(d dice, t table) (clientv3.SortTarget, func(a, b string) int) {
	switch d.IntN(4) {
	case 0:
		return clientv3.SortByValue, func(a, b string) int { return cmp.Compare(t[a].Value, t[b].Value) }
	case 1:
		return clientv3.SortByVersion, func(a, b string) int { return cmp.Compare(t[a].Version, t[b].Version) }
	case 2:
		return clientv3.SortByModRevision, func(a, b string) int { return cmp.Compare(t[a].Modified, t[b].Modified) }
	}
	return clientv3.SortByKey, strings.Compare
}
