package s3client

// Credentials from Amazon's variables and profiles. The library reads a profile's keys, single sign-on and
// credential_process. This file adds role_arn, and reports the errors that the library's chain of providers drops.

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"yr/pkg/config"
	"yr/pkg/textfile"
)

// profile holds the settings of one profile. It is nil if the profile does not exist.
type profile map[string]string

// environmentProvider is a credentials.Provider. credentials.Credentials serializes the calls of its methods.
type environmentProvider struct {
	bucket config.Bucket
	sts    *http.Client
	source credentials.Provider // of the present keys; nil if there are none
}

// IsExpired implements credentials.Provider.
func (e *environmentProvider) IsExpired() bool { return e.source == nil || e.source.IsExpired() }

// Retrieve implements credentials.Provider.
func (e *environmentProvider) Retrieve() (credentials.Value, error) {
	return e.RetrieveWithCredContext(nil)
}

// RetrieveWithCredContext implements credentials.Provider.
func (e *environmentProvider) RetrieveWithCredContext(cc *credentials.CredContext) (keys credentials.Value, err error) {
	e.source = &credentials.EnvAWS{}
	if keys, err = e.source.RetrieveWithCredContext(cc); err == nil && keys.AccessKeyID != "" {
		return keys, nil
	}
	chosen := os.Getenv("AWS_PROFILE")
	keys, e.source, err = e.fromProfile(cc, cmp.Or(chosen, "default"), nil)
	if _, unset := err.(noKeysError); unset && chosen == "" { //nolint:errorlint // a wrapped one is about a source_profile
		return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
	}
	return keys, err
}

// noKeysError names a profile that does not exist, or has no source of credentials.
type noKeysError string

func (name noKeysError) Error() string {
	return fmt.Sprintf("the AWS profile %q is missing, unreadable or without credentials; "+
		"check AWS_PROFILE, ~/.aws/config and ~/.aws/credentials of the node's user", string(name))
}

// fromProfile returns the keys of a profile and their provider. path holds the profiles whose source_profile led here.
func (e *environmentProvider) fromProfile(
	cc *credentials.CredContext, name string, path []string,
) (keys credentials.Value, source credentials.Provider, err error) {
	if slices.Contains(path, name) {
		return keys, nil, fmt.Errorf("source_profile leads back to %q", name)
	}
	p, err := readProfile(name)
	if err != nil {
		return keys, nil, err
	}
	if p == nil {
		return keys, nil, noKeysError(name)
	}
	what := fmt.Sprintf("the AWS profile %q", name)
	source = &credentials.FileAWSCredentials{Profile: name}
	if p["role_arn"] != "" && p["aws_access_key_id"] == "" {
		what += " cannot assume the role " + p["role_arn"]
		source, err = e.roleOf(cc, p, append(path, name))
	}
	if err == nil {
		keys, err = source.RetrieveWithCredContext(cc)
	}
	switch {
	case err != nil:
		return keys, nil, fmt.Errorf("%s: %w", what, err)
	case keys.AccessKeyID == "":
		return keys, nil, noKeysError(name)
	}
	return keys, source, nil
}

// roleOf returns the provider that assumes the role of a profile.
func (e *environmentProvider) roleOf(cc *credentials.CredContext, p profile, path []string) (credentials.Provider, error) {
	region := cmp.Or(e.bucket.Region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"), p["region"], "us-east-1")
	endpoint := stsEndpoint(e.bucket, region)
	seconds, err := strconv.Atoi(cmp.Or(p["duration_seconds"], "0"))
	if err != nil {
		return nil, fmt.Errorf("duration_seconds: %w", err)
	}
	var keys credentials.Value
	switch {
	case p["mfa_serial"] != "":
		err = errors.New("a node cannot enter the code for mfa_serial; use a profile without it")
	case p["source_profile"] != "":
		keys, _, err = e.fromProfile(cc, p["source_profile"], path)
	case p["web_identity_token_file"] != "":
		return &credentials.STSWebIdentity{
			Client: e.sts, STSEndpoint: endpoint, RoleARN: p["role_arn"],
			GetWebIDTokenExpiry: func() (*credentials.WebIdentityToken, error) {
				token, err := textfile.ReadRaw(p["web_identity_token_file"], textfile.MaxBytes)
				return &credentials.WebIdentityToken{Token: strings.TrimSpace(string(token)), Expiry: seconds}, err
			},
		}, nil
	default:
		err = errors.New("it needs source_profile or web_identity_token_file; in place of credential_source, set obs_use_role=true")
	}
	if err != nil {
		return nil, err
	}
	return &credentials.STSAssumeRole{Client: e.sts, STSEndpoint: endpoint, Options: credentials.STSAssumeRoleOptions{
		AccessKey: keys.AccessKeyID, SecretKey: keys.SecretAccessKey, SessionToken: keys.SessionToken,
		RoleARN: p["role_arn"], RoleSessionName: cmp.Or(p["role_session_name"], "yr"), ExternalID: p["external_id"],
		Location: region, DurationSeconds: seconds,
	}}, nil
}

// stsEndpoint returns the URL of the service that gives the keys of roles.
func stsEndpoint(o config.Bucket, region string) string {
	amazon := "https://sts." + region + ".amazonaws.com"
	if strings.HasPrefix(region, "cn-") {
		amazon += ".cn"
	}
	return cmp.Or(o.RoleEndpoint, os.Getenv("AWS_ENDPOINT_URL_STS"), os.Getenv("AWS_ENDPOINT_URL"), amazon)
}

// readProfile merges a profile's settings from the config file and the credentials file.
func readProfile(name string) (p profile, err error) {
	inConfig := []string{"profile " + name}
	if name == "default" {
		inConfig = []string{name, "profile default"}
	}
	for _, file := range []struct {
		variable, name string
		sections       []string
	}{{"AWS_CONFIG_FILE", "config", inConfig}, {"AWS_SHARED_CREDENTIALS_FILE", "credentials", []string{name}}} {
		path := cmp.Or(os.Getenv(file.variable), filepath.Join("/", os.Getenv("HOME"), ".aws", file.name))
		parsed, err := ini.Load(path)
		if unreadable := new(fs.PathError); errors.As(err, &unreadable) {
			continue
		}
		if err != nil { // the parser's error quotes the line, which may hold a secret
			return nil, fmt.Errorf("%s has a line that is neither [SECTION] nor KEY = VALUE", path)
		}
		for _, title := range file.sections {
			if section, err := parsed.GetSection(title); err == nil {
				if p == nil {
					p = profile{}
				}
				maps.Copy(p, section.KeysHash())
			}
		}
	}
	return p, nil
}
