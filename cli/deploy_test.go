package cli

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestNamesOfFunctions(t *testing.T) {
	for text, want := range map[string]string{
		"hello": "0@default@hello:", "demo/hello": "0@demo@hello:", "demo@hello:v1": "0@demo@hello:v1", "0@demo@hello": "0@demo@hello:",
		"0-demo-lib": "0-demo-lib:", "sn:cn:yrk:default:function:0@a@b:live": "0@a@b:live",
	} {
		u, err := FunctionName(text, "")
		require.NoError(t, err)
		require.Equal(t, "sn:cn:yrk:default:function:"+want, u.String())
	}
	// "hello:$EMPTY" in a script must not mean all versions.
	for _, text := range []string{"", "/a", "a/", "a/b/c", "hello:", "a:b:c"} {
		_, err := FunctionName(text, "")
		require.ErrorIs(t, err, yr.ParamInvalid, text)
	}
}

func TestWhichFolderIsDeployed(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.CopyFS(".", fstest.MapFS{"__init__.py": {}, "app.py": {}, "a.b.py": {}, "src/one.py": {}, "src/shop/__init__.py": {}, "src/shop/web.py": {}}))
	for _, row := range []struct{ file, given, folder, module string }{
		{"app.py", "", ".", "app"},
		{"src/one.py", "", "src", "one"},
		{"src/one.py", ".", ".", "src.one"},
		{"src/shop/web.py", "", "src", "shop.web"},
		{"src/shop/__init__.py", "", "src", "shop"},
		{"shop.web", "code.zip", "code.zip", "shop.web"},
		{file: "app.py", given: "src"},
		{file: "missing.py"},
		{file: "a.b.py"},
		{file: "src/shop"},
	} {
		folder, module, err := locate(row.file, row.given)
		require.Equal(t, []any{row.folder, row.module, row.module == ""}, []any{folder, module, err != nil}, row.file)
	}
}
