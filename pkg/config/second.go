package config

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
)

// SecondLevel says where values of keys are kept beyond memory.
type SecondLevel struct {
	// Off: nowhere. Otherwise small values are in the cluster's records, unless All is set.
	Off bool
	// All: every value goes to Dir or the bucket, not only large ones.
	All    bool
	Dir    string // that all nodes share; empty: none
	Bucket Bucket
	// Cluster tells this cluster from others in Dir or the bucket; it may be empty.
	Cluster string
}

// Bucket is one of an S3-compatible store; without Endpoint there is none.
type Bucket struct {
	Endpoint, Name       string
	AccessKey, SecretKey string
	HTTPS                bool
	Region               string // empty: the store is asked
	Addressing           string // "path" or "virtual"; empty chooses by the endpoint
	UseRole              bool   // temporary keys come from the role of the pod, container or instance
	RoleEndpoint         string // of the service that gives them; empty: Amazon's
}

// secondLevel reads the arguments of ds_worker that say so.
func (r *reader) secondLevel() SecondLevel {
	arg := func(name string) string { return r.text("ds_worker", "args", name) }
	s := SecondLevel{
		Dir:     arg("sfs_path"),
		Cluster: cmp.Or(arg("cluster_name"), strings.Trim(r.text("values", "etcd", "table_prefix"), "/")),
		Bucket:  r.bucket("ds_worker", "args"),
	}
	key := []string{"ds_worker", "args", "l2_cache_type"}
	needs := func(name, value string) {
		if value == "" {
			r.fail(wrong(key, arg("l2_cache_type"), "ds_worker.args.%s as well", name))
		}
	}
	switch strings.ToLower(arg("l2_cache_type")) {
	case "":
	case "none":
		s = SecondLevel{Off: true}
	case "sfs":
		needs("sfs_path", s.Dir)
		s.All, s.Bucket = true, Bucket{}
	case "distributed_disk":
		s.Dir = arg("distributed_disk_path")
		needs("distributed_disk_path", s.Dir)
		s.All, s.Bucket = true, Bucket{}
	case "obs":
		needs("obs_endpoint", s.Bucket.Endpoint)
		needs("obs_bucket", s.Bucket.Name)
		s.All, s.Dir = true, ""
	default:
		r.fail(wrong(key, arg("l2_cache_type"), "none, sfs, obs or distributed_disk, or nothing"))
	}
	if s.Dir != "" && !filepath.IsAbs(s.Dir) {
		r.fail(wrong([]string{"ds_worker", "args", "sfs_path"}, s.Dir, "an absolute path"))
	}
	return s
}

// bucket reads the settings of a table that begin with obs_.
func (r *reader) bucket(table ...string) Bucket {
	key := func(name string) []string { return append(slices.Clone(table), name) }
	arg := func(name string) string { return r.text(key(name)...) }
	b := Bucket{
		Endpoint: arg("obs_endpoint"), Name: arg("obs_bucket"), AccessKey: arg("obs_access_key"), SecretKey: arg("obs_secret_key"),
		HTTPS:  r.truth(key("obs_https_enabled")...),
		Region: arg("obs_region"), Addressing: strings.ToLower(arg("obs_addressing")),
		UseRole: r.truth(key("obs_use_role")...), RoleEndpoint: arg("obs_role_endpoint"),
	}
	if !slices.Contains([]string{"", "path", "virtual"}, b.Addressing) {
		r.fail(wrong(key("obs_addressing"), b.Addressing, "path or virtual, or nothing"))
	}
	if b.UseRole && b.AccessKey != "" {
		r.fail(wrong(key("obs_use_role"), "true", "false, or no obs_access_key"))
	}
	return b
}
