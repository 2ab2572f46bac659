package api

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestAPageOfServicesDescribesOnlyItsItems(t *testing.T) {
	var all []yr.Function
	for _, tenant := range []yr.Tenant{"a", "ab"} {
		for i := range 500 {
			u := yr.URN{Tenant: tenant, Name: fmt.Sprintf("0@%s@%03d", tenant, i), Version: "latest"}
			all = append(all, yr.Function{URN: u.String(), Kind: yr.KindService})
		}
	}
	all[0].Kind = yr.KindSDK
	running := map[string][]yr.ServiceView{all[2].URN: {{Name: "on n1", Node: "n1"}, {Name: "on n2", Node: "n2"}}}
	a := &API{options: Options{Functions: func() []yr.Function { return all }}}
	for text, want := range map[string]string{
		"limit=4":             "1000: a/001, on n1, on n2, a/003,",
		"offset=2&limit=2":    "1000: on n2, a/003,",
		"tenant=a&offset=499": "500: a/499,",
		"tenant=ab&limit=1":   "500: ab/000,",
		"tenant=b":            "0:",
		"active=1":            "2: on n1, on n2,",
		"node=n2":             "1: on n2,",
	} {
		query, _ := url.ParseQuery(text)
		page, err := a.servicePage(query, running)
		require.NoError(t, err)
		got := fmt.Sprint(page.Total, ":")
		for _, v := range page.Items {
			got += " " + v.Name + ","
		}
		require.Equal(t, want, got, text)
		require.Less(t, testing.AllocsPerRun(1, func() { _, _ = a.servicePage(query, running) }), 100.0, text)
	}
}
