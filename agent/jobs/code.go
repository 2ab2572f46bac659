package jobs

import (
	"cmp"
	"crypto/sha256"
	"strings"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Code is a function or a class. A job keeps one copy for as long as a session, a call or an instance uses it.
type Code struct {
	ID     []byte
	Name   string
	Blob   []byte
	Object yr.ID          // instead of Blob: the object that holds the code
	Symbol *wirepb.Symbol // instead of both: the name under which workers find it

	job  *Job // nil if no job lists the code
	uses int
}

// CodeMessage is a DEFINE or a CREATE.
type CodeMessage interface {
	GetCodeId() []byte
	GetName() string
	GetLanguage() string
	GetCode() []byte
	GetCodeObject() []byte
	GetSymbol() *wirepb.Symbol
	GetOptions() *wirepb.Options
}

// ReadCode reads code that is not in an object.
func ReadCode(m CodeMessage) *Code {
	c := &Code{ID: m.GetCodeId(), Name: m.GetName(), Blob: m.GetCode(), Symbol: m.GetSymbol()}
	if s := c.Symbol; s != nil {
		if len(c.ID) == 0 {
			sum := sha256.Sum256([]byte(m.GetLanguage() + "\x00" + s.GetModule() + "\x00" + s.GetName()))
			c.ID = sum[:yr.IDLen]
		}
		c.Name = cmp.Or(c.Name, strings.Trim(s.GetModule()+"."+s.GetName(), "."))
	}
	return c
}

// RetainCode returns the job's copy of the code in a message. The caller releases it.
func (j *Job) RetainCode(m CodeMessage) (*Code, error) {
	c := ReadCode(m)
	if known := j.codes[string(c.ID)]; known != nil {
		return known.Retain(), nil
	}
	if raw := m.GetCodeObject(); len(raw) > 0 {
		id, err := yr.ParseID(string(raw))
		if err != nil {
			return nil, yr.Wrap("define "+c.Name, yr.ParamInvalid, err)
		}
		if j.table.objects.HoldAll(id[:]) == nil {
			return nil, yr.E("define "+c.Name, yr.ObjectNotFound, "the object %s that holds its code does not exist", id)
		}
		c.Object = id
	}
	c.job, j.codes[string(c.ID)] = j, c
	return c.Retain(), nil
}

// Retain adds a use.
func (c *Code) Retain() *Code {
	c.uses++
	return c
}

// Release ends a use. c may be nil.
func (c *Code) Release() {
	if c == nil || c.job == nil {
		return
	}
	c.uses--
	if c.uses == 0 {
		c.drop()
	}
}

func (c *Code) drop() {
	if !c.Object.IsZero() {
		c.job.table.objects.UnholdAll(c.Object[:])
	}
	delete(c.job.codes, string(c.ID))
	c.job = nil
}

// Codes is the number of functions and classes that all jobs keep.
func (t *Table) Codes() (n int) {
	for _, j := range t.jobs {
		n += len(j.codes)
	}
	return n
}
