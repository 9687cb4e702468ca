package exact

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"net"
	"net/netip"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"
)

type private struct{ value any }

type abbreviated [2]byte

func (a abbreviated) String() string { return fmt.Sprint(a[0]) }

// stamped inherits the method String.
type stamped struct {
	time.Time
	Count int
}

type broken []int

func (b broken) String() string { return fmt.Sprint(b[0]) }

type store struct {
	rev  int
	keys map[string]int
}

func (s store) String() string { return fmt.Sprint(s.rev) }

type digest []byte

func (d digest) String() string { return fmt.Sprintf("%x", d[0]) }

type partial struct {
	error
	Rows int
}

type missing struct{}

func (missing) Error() string { return "missing" }

type denied struct{}

func (denied) Error() string { return "denied" }

type (
	put          struct{ Key string }
	del          struct{ Key string }
	box[T any]   struct{ Item T }
	date         time.Time
	MessageState struct{ info func() }
	guarded      struct {
		lock sync.Mutex
		rows int
	}
)

// oldMessage and newMessage have the fields of the two generators for protobuf.
type oldMessage struct {
	Key              string
	XXX_unrecognized []byte
	XXX_sizecache    int32
}

func (*oldMessage) ProtoMessage() {}

type newMessage struct {
	state         MessageState
	Key, Added    string
	unknownFields []byte
	sizeCache     int32
}

func (*newMessage) ProtoMessage() {}

func pointer[T any](value T) *T { return &value }

func TestOnlyEqualValuesHaveTheSameText(t *testing.T) {
	moment := time.Unix(7, 0)
	now, shared, locked := time.Now(), pointer(1), &guarded{rows: 1}
	elsewhere := now.In(time.FixedZone("B", 3600))
	locked.lock.Lock()
	// The values in one row are equal.
	rows := [][]any{
		{nil, (*int)(nil)},
		{"<nil>"},
		{1, int32(1), uint8(1), 1.0, big.NewInt(1), big.NewRat(2, 2), reflect.ValueOf(1), json.Number("1"), json.Number("1.0")},
		{"1"},
		{uint64(1 << 63)},
		{uint64(1<<63 + 1)},
		{0.1, float32(0.1), json.Number("10e-2")},
		{math.Nextafter(0.1, 1)},
		{math.NaN(), math.NaN()},
		{"\xfe"},
		{"\xff"},
		{`"\xff"`},
		{[]string(nil), []int{}},
		{[]string{""}},
		{[]string{"a b"}},
		{[]string{"a", "b"}, [2]string{"a", "b"}},
		{map[int]bool{1: true, 2: false}, map[any]any{2: false, 1: true}},
		{map[string]bool{"1": true, "2": false}},
		{[]*int{shared, shared}, []*int{pointer(1), pointer(1)}},
		{private{pointer(1)}, private{pointer(1)}},
		{private{pointer(2)}},
		{private{errors.New("a")}, private{fmt.Errorf("%w", errors.New("a"))}},
		{private{moment.In(time.FixedZone("A", 0))}, private{moment.In(time.FixedZone("A", 0))}},
		{errors.New("a"), fmt.Errorf("%w", errors.New("a"))},
		{net.IPv4(10, 0, 0, 1), net.IP{10, 0, 0, 1}},
		{abbreviated{1, 2}},
		{abbreviated{1, 3}},
		{stamped{moment.UTC(), 1}, stamped{moment.In(time.FixedZone("UTC", 0)), 1}},
		{stamped{moment.UTC(), 2}},
		{broken{1}, []int{1}, []any{big.NewInt(1)}},
		{store{1, map[string]int{"a": 1}}},
		{store{1, map[string]int{"a": 2}}},
		{digest{7, 1}},
		{digest{7, 2}},
		{partial{errors.New("a"), 1}, partial{errors.New("a"), 1}},
		{partial{errors.New("a"), 2}},
		{partial{nil, 2}},
		{fmt.Errorf("%w", partial{errors.New("a"), 1})},
		{fmt.Errorf("%w", partial{errors.New("a"), 2})},
		{missing{}},
		{denied{}},
		{locked, &guarded{rows: 1}},
		{&guarded{rows: 2}},
		{&oldMessage{Key: "a", XXX_sizecache: 3}, &newMessage{Key: "a", sizeCache: 4, state: MessageState{func() {}}}},
		{&newMessage{Added: "a"}},
		{&oldMessage{Key: "a", XXX_unrecognized: []byte{1}}, &newMessage{Key: "a", unknownFields: []byte{1}}},
		{put{"x"}, del{"x"}},
		{[]any{put{"x"}}},
		{[]any{del{"x"}}},
		{private{&put{"x"}}},
		{private{&del{"x"}}},
		{[]any{box[put]{}}},
		{[]any{box[del]{}}},
		{now, now.Round(0), elsewhere, &now, date(now)},
		{now.Add(1)},
		{struct{ at time.Time }{now}, private{elsewhere}},
		{private{map[int]time.Time{1: now}}, private{map[int]any{1: elsewhere}}},
		{0, math.Copysign(0, -1), json.Number("-0")},
		{1000000, 1e6, float32(1e6), json.Number("1e6"), big.NewFloat(1e6)},
		{1 << 62, float64(1 << 62)},
		{json.Number("12345678901234567.01")},
		{json.Number("12345678901234567.02")},
		{big.NewFloat(1.00000000001)},
		{big.NewFloat(1.00000000002)},
		{private{netip.MustParseAddr("fe80::1%a")}, struct{ ip netip.Addr }{netip.MustParseAddr("fe80::1%a")}},
		{private{netip.MustParseAddr("fe80::1%b")}},
	}
	rowOf := map[string]int{}
	for row, values := range rows {
		for _, value := range values {
			text, err := Text(value)
			if earlier, isKnown := rowOf[text]; err != nil || isKnown && earlier != row {
				t.Errorf("row %d has the text %s, like row %d (error: %v)", row, text, earlier, err)
			}
			if first, _ := Text(values[0]); text != first {
				t.Errorf("row %d has the texts %s and %s", row, first, text)
			}
			rowOf[text] = row
		}
	}
}

func TestANameHasNoPackage(t *testing.T) {
	if name := unqualified("Box[example.com/kv/v2.Put,*main.Del]"); name != "Box[Put,*Del]" {
		t.Errorf("got %s", name)
	}
}

func TestAnIndexKeepsItsReleasedSpelling(t *testing.T) {
	moment := time.Unix(7, 5).UTC()
	for _, index := range []any{
		nil, 7, "7", 1e6, float32(0.1), true, digest{0xab}, abbreviated{1, 2}, net.IPv4(10, 0, 0, 1), big.NewInt(7),
		time.Second, moment, &moment, []time.Time{moment}, private{moment}, private{digest{1, 2}}, private{time.Second},
		put{"k"}, &put{"k"}, []any{"k", 1, nil, (*int)(nil), digest{0xab}}, map[int]string{9: "a", 10: "b"}, errors.New("a"),
	} {
		if text, err := Index(index); err != nil || text != fmt.Sprint(index) {
			t.Errorf("the index %v has the text %s (error: %v)", index, text, err)
		}
	}
}

func TestAnIndexIsTheSameInEveryProcess(t *testing.T) {
	now := time.Now()
	elsewhere := now.In(time.FixedZone("B", 3600))
	// The first two are equal.
	for _, row := range [][3]any{
		{pointer(1), pointer(1), pointer(2)},
		{private{&[]string{"a b"}}, private{&[]string{"a b"}}, private{&[]string{"a", "b"}}},
		{map[int]*int{1: pointer(1)}, map[int]*int{1: pointer(1)}, map[int]*int{1: pointer(2)}},
		{now, elsewhere, now.Add(1)},
		{private{now}, private{elsewhere}, private{now.Add(1)}},
	} {
		var texts [3]string
		for i, index := range row {
			texts[i], _ = Index(index)
		}
		if texts[0] != texts[1] || texts[0] == texts[2] {
			t.Errorf("the texts are %q", texts)
		}
	}
	cycle := []any{nil}
	cycle[0] = cycle
	for _, index := range []any{cycle, make(chan int), private{func() {}}} {
		if text, err := Index(index); err == nil {
			t.Errorf("a %T has the text %s", index, text)
		}
	}
}

func TestAValueWithoutATextHasAReason(t *testing.T) {
	cycle := []any{nil}
	cycle[0] = cycle
	for reason, value := range map[string]any{
		"contains itself": cycle,
		"a func()":        private{func() {}},
		"a chan int":      []any{make(chan int), 1},
		"a chan bool": partial{error: fmt.Errorf("%w", struct {
			error
			done chan bool
		}{missing{}, make(chan bool)})},
	} {
		if _, err := Text(value); err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("got the error %v, expected %q", err, reason)
		}
	}
}
