package yr

// The errors that two processes recognize in each other's results.

import (
	"bufio"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"yr/pkg/portable"
	"yr/sdk/go/datasystem"
	"yr/sdk/go/records"
)

// The kinds of identities; see identityOf.
const (
	namedIdentity  = "name "
	valueIdentity  = "value "
	staticIdentity = "build "
)

// Neither map changes once mainCalled is set. The names travel between builds, so they stay as they are.
var (
	errorTypes     = map[string]reflect.Type{}
	errorVariables = map[string]error{
		"bufio.ErrTooLong": bufio.ErrTooLong, "errors.ErrUnsupported": errors.ErrUnsupported,
		"context.Canceled": context.Canceled, "context.DeadlineExceeded": context.DeadlineExceeded,
		"exec.ErrNotFound": exec.ErrNotFound, "net.ErrClosed": net.ErrClosed,
		"fs.ErrClosed": fs.ErrClosed, "fs.ErrExist": fs.ErrExist, "fs.ErrInvalid": fs.ErrInvalid,
		"fs.ErrNotExist": fs.ErrNotExist, "fs.ErrPermission": fs.ErrPermission,
		"http.ErrHandlerTimeout": http.ErrHandlerTimeout, "http.ErrServerClosed": http.ErrServerClosed,
		"io.EOF": io.EOF, "io.ErrClosedPipe": io.ErrClosedPipe, "io.ErrNoProgress": io.ErrNoProgress,
		"io.ErrShortBuffer": io.ErrShortBuffer, "io.ErrShortWrite": io.ErrShortWrite,
		"io.ErrUnexpectedEOF":    io.ErrUnexpectedEOF,
		"os.ErrDeadlineExceeded": os.ErrDeadlineExceeded, "os.ErrProcessDone": os.ErrProcessDone,
		"sql.ErrConnDone": sql.ErrConnDone, "sql.ErrNoRows": sql.ErrNoRows, "sql.ErrTxDone": sql.ErrTxDone,
		"strconv.ErrRange": strconv.ErrRange, "strconv.ErrSyntax": strconv.ErrSyntax,

		"datasystem.ErrClosed": datasystem.ErrClosed, "datasystem.ErrExists": datasystem.ErrExists,
		"datasystem.ErrKeyLost": datasystem.ErrKeyLost, "datasystem.ErrLockLost": datasystem.ErrLockLost,
		"datasystem.ErrLockTaken": datasystem.ErrLockTaken, "datasystem.ErrNotFound": datasystem.ErrNotFound,
		"datasystem.ErrOutcomeUnknown": datasystem.ErrOutcomeUnknown, "datasystem.ErrUnavailable": datasystem.ErrUnavailable,
		"records.ErrChanged": records.ErrChanged, "records.ErrCompacted": records.ErrCompacted,
		"records.ErrLeaseGone": records.ErrLeaseGone, "records.ErrNotFound": records.ErrNotFound,
		"records.ErrUnknown": records.ErrUnknown,
	}
)

func init() {
	known := []error{
		&Error{}, Code(0), &fs.PathError{}, &os.LinkError{}, &os.SyscallError{}, &exec.Error{}, &strconv.NumError{},
		&time.ParseError{}, &url.Error{}, &net.AddrError{}, &net.DNSError{}, &net.ParseError{}, &http.MaxBytesError{},
	}
	if runtime.GOOS == "linux" { // other systems have other numbers
		known = append(known, syscall.Errno(0))
	}
	for _, err := range known {
		errorTypes[errorTypeName(reflect.TypeOf(err))] = reflect.TypeOf(err)
	}
}

// RegisterError lets errors.Is find a variable in the error of a call, also if another build has returned it. Both
// builds register it under the same name, before [Main].
//
//	yr.RegisterError("shop.ErrSoldOut", ErrSoldOut)
//
// Within one build, a package's variable that errors.New has initialized needs no registration.
func RegisterError(name string, variable error) {
	mustPrecedeMain("yr.RegisterError")
	if variable == nil || !reflect.ValueOf(variable).Comparable() {
		panic("yr.RegisterError: " + name + " is nil or not comparable, so errors.Is cannot find it")
	}
	if other := errorVariables[name]; other != nil && other != variable { //nolint:errorlint // the variable itself
		panic("yr.RegisterError: another error has the name " + name)
	}
	errorVariables[name] = variable
}

// RegisterErrorType lets errors.As find a T in the error of a call. It is called before [Main], and panics if a T would
// lose a field.
//
//	yr.RegisterErrorType[*QuotaError]()
func RegisterErrorType[T error]() {
	mustPrecedeMain("yr.RegisterErrorType")
	t := reflect.TypeFor[T]()
	if err := checkErrorType(t); err != nil {
		panic(fmt.Sprintf("yr.RegisterErrorType[%s]: %v", t, err))
	}
	errorTypes[errorTypeName(t)] = t
}

func checkErrorType(t reflect.Type) error {
	if t.Kind() == reflect.Interface {
		return errors.New("it is an interface; register the types that implement it")
	}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return portable.CheckType(t)
	}
	for field := range t.Fields() {
		switch {
		case field.Tag.Get("yr") == "-":
		case !field.IsExported():
			return fmt.Errorf("its field %s would be lost; export it, or tag it `yr:\"-\"`", field.Name)
		case field.Type != errorType:
			if err := portable.CheckType(field.Type); err != nil {
				return err
			}
		}
	}
	return nil
}

func errorTypeName(t reflect.Type) string {
	if t.Kind() == reflect.Pointer {
		return "*" + errorTypeName(t.Elem())
	}
	return t.PkgPath() + "." + t.Name()
}

// namesOf returns the registered variables for which errors.Is stops at this error.
func namesOf(err error) (names []string) {
	matcher, _ := err.(interface{ Is(error) bool })
	if _, isException := err.(*Exception); isException { //nolint:errorlint // it would compare texts
		matcher = nil
	}
	for name, variable := range errorVariables {
		if variable == err || matcher != nil && matcher.Is(variable) { //nolint:errorlint // the variable itself
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// identityOf returns a text that two processes give only to equal errors, or "" if there is none. It is a registered
// name, or a type with a simple value, or a place in the data of one executable.
func identityOf(err error) string {
	var names []string
	for name, variable := range errorVariables {
		if variable == err { //nolint:errorlint // the variable itself
			names = append(names, name)
		}
	}
	switch v := reflect.ValueOf(err); {
	case len(names) > 0:
		return namedIdentity + slices.Min(names)
	case !v.IsValid():
		return ""
	case v.Kind() == reflect.Pointer:
		return staticIdentityOf(v)
	case isSimple(v.Type()):
		return fmt.Sprintf("%s%s %#v %q", valueIdentity, errorTypeName(v.Type()), err, err)
	}
	return ""
}

// isSimple reports whether the values of a type are equal if they print alike.
func isSimple(t reflect.Type) bool {
	if t.Kind() != reflect.Struct {
		return t.Kind() == reflect.String || t.Kind() >= reflect.Bool && t.Kind() <= reflect.Uintptr
	}
	for field := range t.Fields() {
		if !isSimple(field.Type) {
			return false
		}
	}
	return true
}

// staticIdentityOf relies on the compiler, which puts the value of `var Err = errors.New("text")` into the executable's
// data. Its distance from another variable is then the same in every process, and the heap is much further away.
func staticIdentityOf(pointer reflect.Value) string {
	const maxDistance = 1 << 30
	distance := int64(pointer.Pointer()) - int64(reflect.ValueOf(&mainCalled).Pointer()) //nolint:gosec // addresses have 57 bits
	if pointer.IsNil() || max(distance, -distance) > maxDistance || thisBuild() == "" {
		return ""
	}
	return fmt.Sprintf("%s%s %d %s", staticIdentity, thisBuild(), distance, pointer.Type())
}

func isStaticIdentity(identity string) bool { return strings.HasPrefix(identity, staticIdentity) }

// thisBuild identifies the running executable. It is empty where that cannot be read, as on macOS.
var thisBuild = sync.OnceValue(func() string {
	f, err := os.Open("/proc/self/exe")
	if err != nil {
		return ""
	}
	defer f.Close()
	sum := crc32.NewIEEE()
	size, err := io.Copy(sum, f)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%x-%x", size, sum.Sum32())
})
