package certs

import (
	"fmt"
	"slices"
	"time"

	"yr/pkg/yr"
)

// warnBefore is how long before its expiry a certificate is reported. A short-lived certificate is reported in the last quarter of its validity.
const warnBefore = 30 * 24 * time.Hour

// Use is a PEM file that a node is configured with.
type Use struct {
	File        string
	Authorities bool // the file holds trusted authorities instead of a chain
}

// Expiry returns the certificate whose expiry makes the file useless: the first to expire in a chain, or the last among authorities.
// During a rotation the old authority stays in the file beside the new one.
func (u Use) Expiry() (Details, error) {
	all, err := Inspect(u.File)
	if err != nil {
		return Details{}, err
	}
	byEnd := func(a, b Details) int { return a.Ends.Compare(b.Ends) }
	if u.Authorities {
		return slices.MaxFunc(all, byEnd), nil
	}
	return slices.MinFunc(all, byEnd), nil
}

// Check reports the files that cannot be read, are not valid now, or expire soon.
func Check(uses []Use, now time.Time) (findings []yr.Finding) {
	for _, u := range uses {
		f := yr.Finding{Check: "certificates", Problem: true, Advice: "replace the file, for example with `yr cert renew`; new connections use it at once"}
		if u.Authorities {
			f.Advice = "give the cluster a new authority with `yr cert rotate`"
		}
		d, err := u.Expiry()
		switch ends := d.Ends.UTC().Format(time.RFC3339); {
		case err != nil:
			f.Found, f.Advice = fmt.Sprintf("a certificate cannot be read: %v", err), "restore the file before the next start"
		case now.After(d.Ends):
			f.Found = fmt.Sprintf("the certificate %s expired at %s, so new connections fail", u.File, ends)
		case now.Before(d.Begins) && !u.Authorities:
			f.Found, f.Advice = fmt.Sprintf("the certificate %s is not valid before %s", u.File, d.Begins.UTC().Format(time.RFC3339)), "check this machine's clock"
		case d.Ends.Sub(now) < min(warnBefore, d.Ends.Sub(d.Begins)/4):
			f.Problem, f.Found = false, fmt.Sprintf("the certificate %s expires at %s", u.File, ends)
		default:
			continue
		}
		findings = append(findings, f)
	}
	return findings
}
