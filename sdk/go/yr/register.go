package yr

// The functions that a program offers to its workers, and the names by which calls find them.

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"

	core "yr/pkg/yr"
)

// registered has the functions by their names without package and receiver. It does not change once mainCalled is set.
var registered = map[string][]*routine{}

// Register makes top-level functions callable in workers. A function that returns a pointer can also be the
// constructor of instances, all of whose exported methods are then callable. Register is called before [Main], in main
// or in an init function.
//
// A function may take a context first, and may return a value, an error, or both. Register panics if it is given a
// closure, because the captured variables would not reach the worker.
//
// It also takes a method value, or a pointer to a struct, whose exported methods with a context it then registers.
// A worker calls them on the receiver that its own main has registered. The caller's receiver is not sent, and may be nil.
//
//	shop := &Shop{db: pool}
//	yr.Register(shop)
//	price := yr.Func1(client, shop.Price)
func Register(functions ...any) {
	mustPrecedeMain("yr.Register")
	for _, f := range functions {
		if v := reflect.ValueOf(f); v.Kind() == reflect.Pointer && v.Elem().Kind() == reflect.Struct {
			registerMethods(v)
			continue
		}
		pkg, name := routineName(f)
		if name == "" || strings.ContainsAny(pkg+name, "[") || strings.ContainsAny(name, ".-") {
			panic(fmt.Sprintf("yr.Register: %s (%T) is no top-level function or method without type parameters; wrap it in one", name, f))
		}
		plain, _ := symbolOf(f)
		register(pkg, name, reflect.ValueOf(f), pkg != plain)
	}
}

func mustPrecedeMain(function string) {
	if mainCalled.Load() {
		panic(function + " is called after yr.Main, where no worker gets; call it before")
	}
}

func registerMethods(receiver reflect.Value) {
	t, count := receiver.Type().Elem(), 0
	for method, bound := range receiver.Methods() {
		if bound.Type().NumIn() > 0 && bound.Type().In(0) == contextType {
			register(t.PkgPath()+"."+t.Name(), method.Name, bound, true)
			count++
		}
	}
	if count == 0 || strings.Contains(t.Name(), "[") {
		panic(fmt.Sprintf("yr.Register: %s has type parameters, or no exported method that takes a context first", t))
	}
}

func register(pkg, name string, function reflect.Value, isMethod bool) {
	for _, r := range registered[name] {
		if r.pkg == pkg && isMethod {
			panic(fmt.Sprintf("yr.Register: %s.%s is registered twice, and a call cannot choose a receiver", pkg, name))
		}
		if r.pkg == pkg {
			return
		}
	}
	registered[name] = append(registered[name], newRoutine(pkg, name, function))
}

// routineName is symbolOf, except that the type of a method value counts as a part of its package.
func routineName(f any) (pkg, name string) {
	pkg, name = symbolOf(f)
	bound, isMethodValue := strings.CutSuffix(name, "-fm")
	dot := strings.LastIndex(bound, ".")
	if !isMethodValue || dot < 0 {
		return pkg, name
	}
	// The linker escapes the dots in an import path's last element, and reflect does not.
	return strings.ReplaceAll(pkg, "%2e", ".") + "." + strings.Trim(bound[:dot], "(*)"), bound[dot+1:]
}

// symbolOf returns the import path and the name of a function, or nothing if f is none.
func symbolOf(f any) (pkg, name string) {
	v := reflect.ValueOf(f)
	if v.Kind() != reflect.Func || v.IsNil() {
		return "", ""
	}
	full := runtime.FuncForPC(v.Pointer()).Name()
	folder := full[:strings.LastIndex(full, "/")+1]
	pkg, name, _ = strings.Cut(full[len(folder):], ".")
	return folder + pkg, name
}

// findRoutine looks up a registered function. Other languages name no package, or write it or a method's type before
// the name.
func findRoutine(pkg, name string) (*routine, error) {
	if dot := strings.LastIndex(name, "."); dot >= 0 {
		pkg, name = name[:dot], name[dot+1:]
	}
	candidates := registered[name]
	if pkg == "" && len(candidates) > 1 {
		return nil, core.E(name, core.UserCodeLoad,
			"several packages have this function; write %s.%s, for example", candidates[0].pkg, name)
	}
	for _, r := range candidates {
		if pkg == "" || r.pkg == pkg || strings.HasSuffix(r.pkg, "."+pkg) {
			return r, nil
		}
	}
	return nil, core.E(qualified(pkg, name), core.UserCodeLoad,
		"the program %s has not registered this function; pass it to yr.Register before yr.Main", filepath.Base(os.Args[0]))
}
