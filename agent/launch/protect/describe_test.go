package protect

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestWhatDoctorWarnsOf(t *testing.T) {
	dir := t.TempDir()
	folder, missing, inEtc := []string{dir}, []string{dir + "/missing"}, []string{"/etc/passwd"}
	for name, row := range map[string]struct {
		findings []yr.Finding
		want     string
	}{
		"a hidden folder":               {CheckHidden(Landlock, folder, folder, nil), ""},
		"a missing path":                {CheckHidden(Users, missing, missing, nil), "is no folder"},
		"a missing path of the node":    {CheckHidden(Landlock, []string{"/etc/missing/key"}, nil, nil), ""},
		"a key in /etc, with Landlock":  {CheckHidden(Landlock, inEtc, nil, nil), "entry by entry"},
		"a key in /etc, with users":     {CheckHidden(Users, inEtc, nil, nil), ""},
		"a path in a writable folder":   {CheckHidden(Landlock, missing, nil, folder), "cannot create files"},
		"groups with Landlock":          {CheckGroups(Landlock, []string{"0"}), "no effect"},
		"a group by number and by name": {CheckGroups(Users, []string{"4321", "root"}), ""},
	} {
		t.Run(name, func(t *testing.T) {
			if row.want == "" {
				require.Empty(t, row.findings)
				return
			}
			require.Len(t, row.findings, 1)
			require.Contains(t, row.findings[0].Found, row.want)
		})
	}
}
