package meta

// Code in S3. It is read once, when the function is registered or changed, and the cluster keeps it as a package.

import (
	"context"
	"errors"
	"time"

	"github.com/minio/minio-go/v7"

	"yr/pkg/functions"
	"yr/pkg/packages"
	"yr/pkg/s3client"
	"yr/pkg/yr"
)

// s3Object is the field s3CodePath. Its bucketUrl is ignored: the node sends its keys only to its own endpoint.
type s3Object struct{ BucketID, ObjectID string }

// copyFromS3 returns the URI of the package.
func (h Handler) copyFromS3(ctx context.Context, owner yr.Tenant, o s3Object, timeout time.Duration) (string, error) {
	store := h.CodeStore
	invalid := func(format string, args ...any) error {
		return functions.Invalid.Errorf("s3CodePath %.80q in bucket %.80q: "+format, append([]any{o.ObjectID, o.BucketID}, args...)...)
	}
	switch {
	case store.Endpoint == "":
		return "", functions.Invalid.Errorf("storageType is s3, and node %s has no S3 service for code; start it with values.code.obs_endpoint, or upload the code with `yr deploy`", h.Node)
	case o.BucketID == "" || o.ObjectID == "":
		return "", invalid("bucketId and objectId must name a zip")
	case store.Name != "" && o.BucketID != store.Name:
		return "", invalid("values.code.obs_bucket allows only the bucket %q", store.Name)
	}
	transport, err := minio.DefaultTransport(store.HTTPS)
	if err != nil {
		return "", err
	}
	defer transport.CloseIdleConnections()
	client, err := s3client.New(store, transport)
	if err != nil {
		return "", invalid("%v; values.code.obs_endpoint is HOST or HOST:PORT", err)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	zip, info, _, err := minio.Core{Client: client}.GetObject(ctx, o.BucketID, o.ObjectID, minio.GetObjectOptions{})
	if err != nil {
		return "", invalid("%s does not deliver it: %v. Check the names and the settings in [values.code]", store.Endpoint, err)
	}
	defer zip.Close()
	if info.Size > packages.MaxBytes {
		return "", invalid("it has %d MiB, and a package may have %d; leave data out of it", info.Size>>20, packages.MaxBytes>>20)
	}
	stored, err := h.Packages.PutFor(ctx, owner, "", zip)
	if errors.Is(err, yr.ParamInvalid) {
		return "", invalid("%s", yr.Reason(err))
	}
	return stored.URI, err
}
