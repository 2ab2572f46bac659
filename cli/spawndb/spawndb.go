// Package spawndb reads the states of actors from the table in which eigr's Spawn keeps them. It only reads, and takes its
// settings from the variables of Spawn's proxy.
package spawndb

import (
	"cmp"
	"context"
	"crypto/tls"
	"database/sql"
	"database/sql/driver"
	"iter"
	"net"
	"net/url"
	"strconv"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/lib/pq"

	"yr/pkg/yr"
)

const (
	dialTimeout = 10 * time.Second
	maxSilence  = 2 * time.Minute // for which the database may send nothing, as while it sorts a large table

	// The columns have a prefix because SYSTEM is a reserved word in MySQL.
	newestFirst = `SELECT s.id, s.system, s.actor, s.tags, s.data_type, s.data FROM snapshots s
		ORDER BY s.updated_at DESC, s.revision DESC, s.id`
)

// Table is Spawn's table "snapshots", with the key of its states.
type Table struct {
	key       Key
	connector driver.Connector
	where     string // names the database in errors, without the password
}

// New checks the variables that getenv returns. It does not connect yet.
func New(getenv func(string) string) (*Table, error) {
	kind := getenv("PROXY_DATABASE_TYPE")
	connect, port := postgres, "5432"
	switch kind {
	case "postgres":
	case "mariadb", "mysql":
		connect, port = mariadb, "3306"
	default:
		return nil, invalid("PROXY_DATABASE_TYPE is %.40q; set it to mariadb or postgres, as for Spawn's proxy", kind)
	}
	port = cmp.Or(getenv("PROXY_DATABASE_PORT"), port)
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return nil, invalid("PROXY_DATABASE_PORT is %.40q; set it to the number of a port", port)
	}
	key, err := ParseKey(getenv(KeyVariable))
	if err != nil {
		return nil, err
	}
	d := database{
		address:  net.JoinHostPort(cmp.Or(getenv("PROXY_DATABASE_HOST"), "127.0.0.1"), port),
		name:     cmp.Or(getenv("PROXY_DATABASE_NAME"), "eigr-functions-db"),
		user:     cmp.Or(getenv("PROXY_DATABASE_USERNAME"), "admin"),
		password: cmp.Or(getenv("PROXY_DATABASE_SECRET"), "admin"),
		tls:      yr.IsOn(getenv("PROXY_DATABASE_SSL")),
		verify:   yr.IsOn(getenv("PROXY_DATABASE_SSL_VERIFY")),
	}
	connector, err := connect(d)
	if err != nil { // the driver's text may contain the password
		return nil, invalid("%q cannot be used as the database's address; check PROXY_DATABASE_HOST, and the variables that begin with PG", d.address)
	}
	return &Table{key: key, connector: connector, where: kind + " " + d.user + "@" + d.address + "/" + d.name}, nil
}

func invalid(format string, args ...any) error {
	return yr.E("import", yr.ParamInvalid, format, args...)
}

// Rows yields the table's rows, the most recently saved first. An error ends the sequence.
func (t *Table) Rows(ctx context.Context) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		if err := t.scan(ctx, yield); err != nil {
			yield(Row{}, yr.E("import", yr.Communication, "the table snapshots of %s cannot be read: %v; "+
				"check the variables that `yr actors import --help` lists", t.where, err))
		}
	}
}

func (t *Table) scan(ctx context.Context, yield func(Row, error) bool) error {
	db := sql.OpenDB(t.connector)
	defer func() { _ = db.Close() }()
	rows, err := db.QueryContext(ctx, newestFirst)
	if err != nil {
		return err
	}
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		var system, name, dataType sql.NullString
		r := Row{key: t.key}
		if err := rows.Scan(&r.ID, &system, &name, &r.tags, &dataType, &r.data); err != nil {
			return err
		}
		r.Actor, r.dataType = yr.Actor{System: system.String, Name: name.String}, dataType.String
		if !yield(r, nil) {
			return nil
		}
	}
	return rows.Err()
}

type database struct {
	address, name, user, password string

	tls    bool
	verify bool // check the server's certificate, which Spawn does not do by default
}

func postgres(d database) (driver.Connector, error) {
	mode := "disable"
	if d.tls && d.verify {
		mode = "verify-full"
	} else if d.tls {
		mode = "require"
	}
	dsn := url.URL{
		Scheme: "postgres", User: url.UserPassword(d.user, d.password), Host: d.address, Path: "/" + d.name,
		RawQuery: "sslmode=" + mode,
	}
	connector, err := pq.NewConnector(dsn.String())
	if err != nil {
		return nil, err
	}
	connector.Dialer(dialer{})
	return connector, nil
}

func mariadb(d database) (driver.Connector, error) {
	c := mysql.NewConfig()
	c.Net, c.Addr, c.DBName, c.User, c.Passwd = "tcp", d.address, d.name, d.user, d.password
	c.DialFunc, c.Logger = dialer{}.DialContext, &mysql.NopLogger{}
	if d.tls {
		c.TLS = &tls.Config{InsecureSkipVerify: !d.verify} //nolint:gosec // as the user has set Spawn up
	}
	return mysql.NewConnector(c)
}

// dialer opens connections whose reads fail after maxSilence. A limit on the whole query would not suit all tables.
type dialer struct{}

func (dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return timedConn{conn}, nil
}

// Dial and DialTimeout complete pq.Dialer, although that driver prefers DialContext.
func (d dialer) Dial(network, address string) (net.Conn, error) {
	return d.DialContext(context.Background(), network, address)
}

func (d dialer) DialTimeout(network, address string, _ time.Duration) (net.Conn, error) {
	return d.Dial(network, address)
}

type timedConn struct{ net.Conn }

func (c timedConn) Read(into []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(maxSilence)) // after an error the read fails too
	return c.Conn.Read(into)
}
