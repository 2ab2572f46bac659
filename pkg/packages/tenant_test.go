package packages

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

const rayPackage = "gcs://_ray_pkg_0123.zip"

// upload does what clients do: it sends the zip unless the cluster has it.
func upload(t *testing.T, s *Store, tenant yr.Tenant, uri string, zip []byte) {
	if _, err := s.FindUploaded(t.Context(), tenant, uri); err != nil {
		_, err = s.PutFor(t.Context(), tenant, uri, bytes.NewReader(zip))
		require.NoError(t, err)
	}
}

// usersOf returns those of the tenants a, b and c whose workers get a package on a new node.
func usersOf(t *testing.T, s *Store, uri string) (users string) {
	node := New(Options{Records: s.opt.Records, Dir: t.TempDir()})
	for _, tenant := range []yr.Tenant{"a", "b", "c"} {
		if _, err := node.DirFor(t.Context(), tenant, uri, Owner{}); err == nil {
			users += string(tenant)
		} else {
			require.Equal(t, yr.UserCodeLoad, yr.CodeOf(err), "%v", err)
		}
	}
	return users
}

func TestADigestGivesNoAccessToAnotherTenantsPackage(t *testing.T) {
	zip := zipOf(t, folderOf(t, "app.py"))
	for _, row := range []struct {
		uploads, deletions []yr.Tenant // the empty tenant is an administrator
		users              string
	}{
		{uploads: []yr.Tenant{"a"}, users: "a"},
		{uploads: []yr.Tenant{"a", "b"}, users: "ab"},
		{uploads: []yr.Tenant{"a", "b"}, deletions: []yr.Tenant{"a"}, users: "b"},
		{uploads: []yr.Tenant{"a", "b"}, deletions: []yr.Tenant{"a", "b"}, users: ""},
		{uploads: []yr.Tenant{""}, users: "abc"},
		{uploads: []yr.Tenant{"", "a"}, users: "abc"},
		{uploads: []yr.Tenant{"a", ""}, deletions: []yr.Tenant{"a"}, users: "abc"},
	} {
		for _, uri := range []string{URIOf(zip), rayPackage} {
			s := newStore(t)
			for _, tenant := range row.uploads {
				upload(t, s, tenant, uri, zip)
			}
			for _, tenant := range row.deletions {
				require.NoError(t, s.DeleteFor(t.Context(), tenant, uri))
			}
			require.Equal(t, row.users, usersOf(t, s, uri), "%s, %q", uri, row)
		}
	}
}

func TestOnlyATenantThatWasCheckedStartsWorkersWithoutTheRecords(t *testing.T) {
	s, zip := newStore(t), zipOf(t, folderOf(t, "app.py"))
	upload(t, s, "a", URIOf(zip), zip)
	for _, node := range []*Store{s, New(Options{Dir: s.opt.Dir})} {
		_, err := node.DirFor(t.Context(), "a", URIOf(zip), Owner{})
		require.NoError(t, err)
		_, err = node.DirFor(t.Context(), "b", URIOf(zip), Owner{})
		require.Error(t, err)
	}
}

func TestAClaimLastsAsLongAsItsPackage(t *testing.T) {
	const year = 365 * day
	var clock calendar
	s, zip := newStoreWith(t, &clock), zipOf(t, folderOf(t, "app.py"))
	upload(t, s, "a", "ds://new.zip", zip)
	for _, uri := range []string{"ds://old.zip", URIOf(zip)} { // as 0.2.0 has stored them
		p, err := s.Put(t.Context(), uri, bytes.NewReader(zip))
		require.NoError(t, err)
		require.NoError(t, s.apply(t.Context(), durable.Write{Key: uploadKey(uri, "a"), Value: []byte(p.SHA256 + firstSuffix), TTL: year}))
	}
	require.NoError(t, s.apply(t.Context(), durable.Write{Key: "year", TTL: year}))
	gone := func(prefix string) func() bool {
		return func() bool {
			page, err := s.opt.Records.Range(t.Context(), prefix, "", 0)
			return err == nil && len(page.Records) == 0
		}
	}

	s.opt.Needed = func() []string { return []string{"ds://new.zip", "ds://old.zip", URIOf(zip)} }
	for range 75 {
		s.collect(t.Context())
		clock.passed.Add(int64(5 * day))
	}
	require.Eventually(t, gone("year"), 30*time.Second, time.Millisecond)
	require.Equal(t, "a", usersOf(t, s, "ds://new.zip"))
	require.Equal(t, "a", usersOf(t, s, "ds://old.zip"))
	require.Equal(t, "abc", usersOf(t, s, URIOf(zip)), "work that an administrator has deployed may depend on it")

	clock.passed.Add(int64(storedTTL + day))
	require.Eventually(t, gone(uploadsPrefix), 30*time.Second, time.Millisecond)
}
