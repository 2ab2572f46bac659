package cli

// `yr actors import`: sends the rows of Spawn's table to a node in batches, and accounts for every row.

import (
	"context"
	"errors"
	"fmt"
	"os"

	"yr/cli/envfile"
	"yr/cli/spawndb"
	"yr/gateway/client"
	"yr/pkg/yr"
)

const (
	importBatchStates = 256
	importBatchBytes  = 4 << 20 // a batch is sent when it has this size
	shownImportRows   = 20      // of the rows with a problem; -o json has all
)

// ActorImport holds the options of the command.
type ActorImport struct {
	EnvFile   string
	System    string // empty for all systems
	Overwrite bool
}

// importReport counts each row once.
type importReport struct {
	Imported   int             `json:"imported"`
	Unchanged  int             `json:"unchanged"`
	Kept       int             `json:"kept"`       // the actor has changed its state since an earlier import
	Superseded int             `json:"superseded"` // the actor has a newer row
	Failed     []importFailure `json:"failed"`
}

type importFailure struct {
	Row int64 `json:"row"` // the column id
	yr.Actor
	Reason string `json:"reason"`
}

// importer is one run of the command.
type importer struct {
	at     *client.Client
	report importReport

	batch      yr.ActorImport
	batchRows  []int64 // the ID of the row of each state in the batch
	batchBytes int

	decrypted, notDecrypted int  // rows
	storedInClear           bool // the node has saved a state without encryption
}

// Run imports the states. It fails if any row was left out for an error, after it has imported the others.
func (o ActorImport) Run(ctx context.Context, at *client.Client, out *Output) error {
	table, err := o.table()
	if err != nil {
		return err
	}
	im := importer{at: at, batch: yr.ActorImport{Overwrite: o.Overwrite}, report: importReport{Failed: []importFailure{}}}
	seen := map[yr.Actor]bool{}
	for row, err := range table.Rows(ctx) {
		switch {
		case err != nil:
		case o.System != "" && row.Actor.System != o.System:
		case seen[row.Actor]:
			im.report.Superseded++
		default:
			seen[row.Actor] = true
			err = im.add(ctx, row)
		}
		if err != nil {
			return im.interrupted(err)
		}
	}
	if err := im.flush(ctx); err != nil {
		return im.interrupted(err)
	}
	if len(seen) == 0 {
		return yr.E("import", yr.ObjectNotFound, "the table snapshots has no row to import; check PROXY_DATABASE_NAME and --system")
	}
	return im.show(out)
}

func (o ActorImport) table() (_ *spawndb.Table, err error) {
	var variables map[string]string
	if o.EnvFile != "" {
		if variables, err = envfile.Read(o.EnvFile, os.LookupEnv); err != nil {
			return nil, err
		}
	}
	return spawndb.New(func(name string) string {
		if value, found := variables[name]; found {
			return value
		}
		return os.Getenv(name)
	})
}

func (im *importer) add(ctx context.Context, row spawndb.Row) error {
	state, err := row.State()
	if err != nil {
		if errors.Is(err, spawndb.ErrNotDecrypted) {
			im.notDecrypted++
		}
		im.fail(row.ID, row.Actor, err.Error())
		return nil
	}
	if row.Encrypted() {
		im.decrypted++
	}
	im.batch.States, im.batchRows = append(im.batch.States, state), append(im.batchRows, row.ID)
	im.batchBytes += len(state.Data)
	for name, value := range state.Tags {
		im.batchBytes += len(name) + len(value)
	}
	if len(im.batchRows) < importBatchStates && im.batchBytes < importBatchBytes {
		return nil
	}
	return im.flush(ctx)
}

func (im *importer) fail(row int64, id yr.Actor, reason string) {
	im.report.Failed = append(im.report.Failed, importFailure{row, id, reason})
}

func (im *importer) flush(ctx context.Context) error {
	if len(im.batchRows) == 0 {
		return nil
	}
	answer, err := im.at.ImportActors(ctx, im.batch)
	if err != nil {
		return err
	}
	if len(answer.Results) != len(im.batchRows) {
		return yr.E("import", yr.Communication, "the node has answered for %d of %d states", len(answer.Results), len(im.batchRows))
	}
	for i, result := range answer.Results {
		switch row, id := im.batchRows[i], im.batch.States[i].Actor; result.Outcome {
		case yr.ImportWritten:
			im.report.Imported++
			im.storedInClear = im.storedInClear || !answer.Encrypted
		case yr.ImportUnchanged:
			im.report.Unchanged++
		case yr.ImportKept:
			im.report.Kept++
		case yr.ImportConflict:
			im.fail(row, id, "it already has a state of its own in yr; --overwrite replaces that state")
		default:
			im.fail(row, id, result.Reason)
		}
	}
	im.batch.States, im.batchRows, im.batchBytes = nil, nil, 0
	return nil
}

func (im *importer) interrupted(err error) error {
	if im.report.Imported == 0 {
		return err
	}
	return fmt.Errorf("%d states are imported, and the same command continues with the rest: %w", im.report.Imported, err)
}

func (im *importer) show(out *Output) error {
	r := im.report
	if im.notDecrypted > 0 && im.decrypted == 0 {
		return yr.E("import", yr.ParamInvalid, "%s decrypts none of the %d encrypted states; set it to the key of Spawn's proxy",
			spawndb.KeyVariable, im.notDecrypted)
	}
	err := out.Value(r, func() {
		out.Printf("imported: %d\nunchanged since an earlier import: %d\nkept, because they have changed in yr: %d\n",
			r.Imported, r.Unchanged, r.Kept)
		if r.Superseded > 0 {
			out.Printf("left out, because their actor has a newer row: %d\n", r.Superseded)
		}
		for _, f := range r.Failed[:min(len(r.Failed), shownImportRows)] {
			out.Printf("failed: row %d, actor %s: %s\n", f.Row, f.Actor, f.Reason)
		}
	})
	if im.storedInClear {
		out.Warnf("the node stores these states without encryption, because it was started without %s", spawndb.KeyVariable)
	}
	if err != nil || len(r.Failed) == 0 {
		return err
	}
	return yr.E("import", yr.ParamInvalid, "%d rows were not imported; correct what is named above, and import again. `-o json` lists them all", len(r.Failed))
}
