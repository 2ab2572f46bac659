package gateway

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOpenAPIKeepsReleasedSchemaNames(t *testing.T) {
	released, err := os.ReadFile("testdata/released_schemas.txt")
	require.NoError(t, err)
	schemas := document("").(object)["components"].(object)["schemas"].(object)
	var missing []string
	for name := range strings.FieldsSeq(string(released)) {
		if schemas[name] == nil {
			missing = append(missing, name)
		}
	}
	require.Empty(t, missing, "generated clients use these names; add the renamed types to publishedNames in openapi/schema.go")
}
