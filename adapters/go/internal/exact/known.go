package exact

// This file lists the types whose equal values may have different content. Each is matched exactly: a type
// that embeds one inherits its methods, but may have further fields.

import (
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

var timeType = reflect.TypeFor[time.Time]()

// printable has the types whose String method shows everything. Importing them would add them to every service.
var printable = []string{
	"net.IP", "net.IPNet", "net.HardwareAddr", "net.IPAddr", "net.TCPAddr", "net.UDPAddr",
	"net/netip.Addr", "net/netip.AddrPort", "net/netip.Prefix", "bytes.Buffer", "strings.Builder", "regexp.Regexp",
}

// known returns the text of a value of such a type, or of a pointer to one.
func known(v reflect.Value) (text string, ok bool) {
	if v = reflect.Indirect(v); !v.IsValid() {
		return "", false
	}
	if v.Kind() == reflect.Struct && v.CanConvert(timeType) {
		return "time(" + v.Convert(timeType).Interface().(time.Time).UTC().Format(time.RFC3339Nano) + ")", true
	}
	switch value := addressable(v).Addr().Interface().(type) {
	case *sync.Mutex, *sync.RWMutex:
		return "mutex", true
	case *time.Location:
		return "zone(" + strconv.Quote(value.String()) + time.Unix(0, 0).In(value).Format("-07:00:00") + ")", true
	case *big.Int:
		return value.String(), true
	case *big.Rat:
		return rational(value), true
	case *big.Float:
		// The method String rounds.
		if number, _ := value.Rat(nil); number != nil {
			return rational(number), true
		}
		return value.String(), true
	case *json.Number:
		if number, ok := new(big.Rat).SetString(value.String()); ok && json.Valid([]byte(*value)) {
			return rational(number), true
		}
	case fmt.Stringer:
		if slices.Contains(printable, v.Type().PkgPath()+"."+v.Type().Name()) {
			return strconv.Quote(value.String()), true
		}
	}
	return "", false
}

// rational prints a number like an integer or a float, if that is exact.
func rational(number *big.Rat) string {
	if digits, isExact := number.FloatPrec(); isExact {
		return number.FloatString(digits)
	}
	return number.String()
}

// errorPackages have errors whose message shows all that matters, apart from the errors that they wrap.
var errorPackages = []string{
	"context", "encoding/json", "errors", "fmt", "internal/poll", "io/fs", "net", "net/url", "os", "strconv", "syscall", "time",
}

func isStandardError(t reflect.Type) bool {
	isError := t.Implements(reflect.TypeFor[error]())
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return isError && slices.Contains(errorPackages, t.PkgPath())
}

// isMessage reports whether a struct has the method of a protobuf message.
func isMessage(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[interface{ ProtoMessage() }]())
}

// hasMessageState reports whether a struct was generated for google.golang.org/protobuf.
func hasMessageState(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && isMessage(t) && 0 < t.NumField() &&
		t.Field(0).Name == "state" && t.Field(0).Type.Name() == "MessageState"
}

// message names the fields that are set, so a later version may add others.
func (p *printer) message(v reflect.Value) string {
	var parts []string
	hasState := hasMessageState(v.Type())
	for i := range v.NumField() {
		field, name := v.Field(i), v.Type().Field(i).Name
		isCache := name == "XXX_sizecache" || hasState && (name == "state" || name == "sizeCache")
		isEmpty := (field.Kind() == reflect.Slice || field.Kind() == reflect.Map) && field.Len() == 0
		if isCache || isEmpty || field.IsZero() {
			continue
		}
		if hasState && name == "unknownFields" {
			name = "XXX_unrecognized"
		}
		parts = append(parts, name+":"+p.print(field))
	}
	slices.Sort(parts)
	return "{" + strings.Join(parts, " ") + "}"
}
