package exact

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"net"
	"reflect"
	"strings"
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

func pointer[T any](value T) *T { return &value }

func TestOnlyEqualValuesHaveTheSameText(t *testing.T) {
	moment := time.Unix(7, 0)
	shared := pointer(1)
	// The values in one row are equal.
	rows := [][]any{
		{nil, (*int)(nil)},
		{"<nil>"},
		{1, int32(1), uint8(1), 1.0, big.NewInt(1), reflect.ValueOf(1)},
		{"1"},
		{uint64(1 << 63)},
		{uint64(1<<63 + 1)},
		{0.1, float32(0.1)},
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

func TestAValueWithoutATextHasAReason(t *testing.T) {
	cycle := []any{nil}
	cycle[0] = cycle
	for reason, value := range map[string]any{
		"contains itself": cycle,
		"a func()":        private{func() {}},
		"a chan int":      []any{make(chan int), 1},
		"panics":          broken{},
	} {
		if _, err := Text(value); err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("got the error %v, expected %q", err, reason)
		}
	}
}
