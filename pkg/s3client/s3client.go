// Package s3client makes a client from the settings of a bucket: its credentials, region and addressing.
package s3client

import (
	"cmp"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"yr/pkg/config"
)

const (
	// bucketTries limits the attempts of a request. The library's default of ten takes longer than clients wait.
	bucketTries = 4
	// roleTimeout bounds one request for temporary keys.
	roleTimeout = 4 * time.Second
)

// New makes a client that uses the transport. It makes no request.
func New(o config.Bucket, transport http.RoundTripper) (*minio.Client, error) {
	host, _, _ := strings.Cut(strings.ToLower(o.Endpoint), ":")
	options := &minio.Options{
		Creds: credentialsOf(o, transport), Secure: o.HTTPS, Transport: explainUnsigned{transport},
		MaxRetries: bucketTries, Region: o.Region,
	}
	switch {
	case o.Addressing == "path":
		options.BucketLookup = minio.BucketLookupPath
	case o.Addressing == "virtual", strings.HasSuffix(host, ".myhuaweicloud.com"): // OBS refuses paths, which the library does not know
		options.BucketLookup = minio.BucketLookupDNS
	}
	if strings.Contains(host, ".amazonaws.com") { // for another store the variables may name a region that it does not have
		options.Region = cmp.Or(o.Region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
	}
	client, err := minio.New(o.Endpoint, options)
	if err != nil {
		return nil, err
	}
	client.SetS3EnableDualstack(strings.Contains(host, "dualstack")) // private endpoints and firewalls know the name that was configured
	return client, nil
}

// credentialsOf asks a metadata service only if the settings say so. Without any keys, requests are not signed.
func credentialsOf(o config.Bucket, transport http.RoundTripper) *credentials.Credentials {
	roles := &http.Client{Transport: transport, Timeout: roleTimeout}
	switch {
	case o.AccessKey != "":
		return credentials.NewStaticV4(o.AccessKey, o.SecretKey, "")
	case o.UseRole:
		return credentials.New(&credentials.IAM{Endpoint: o.RoleEndpoint, Region: o.Region, Client: roles})
	}
	return credentials.New(&environmentProvider{bucket: o, sts: roles})
}

// explainUnsigned adds the cause to the refusal of a request without a signature.
type explainUnsigned struct{ http.RoundTripper }

// RoundTrip implements http.RoundTripper. The library takes the message of its error from the header that is set here.
func (t explainUnsigned) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.RoundTripper.RoundTrip(r)
	if err == nil && response.StatusCode == http.StatusForbidden && r.Header.Get("Authorization") == "" {
		response.Header.Set("X-Minio-Error-Desc", "Access Denied: the node has no credentials, so the request was not signed; "+
			"set obs_access_key and obs_secret_key, obs_use_role, AWS_ACCESS_KEY_ID or AWS_PROFILE")
	}
	return response, err
}
