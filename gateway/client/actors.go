package client

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// Virtual actors.

// actorTimeout is longer than a request waits in a mailbox.
const actorTimeout = 2 * time.Minute

func actorPath(id yr.Actor) string {
	return "/actors/" + url.PathEscape(id.System) + "/" + url.PathEscape(id.Name)
}

// ActorTypes lists the registered types of actors.
func (c *Client) ActorTypes(ctx context.Context) (page yr.ActorPage[yr.ActorTypeView], err error) {
	return page, c.at.Get(ctx, "/actors", nil, &page)
}

// Actors lists the actors of after.System whose names sort after after.Name.
func (c *Client) Actors(ctx context.Context, after yr.Actor, limit int) (page yr.ActorPage[yr.ActorView], err error) {
	return page, c.at.Get(ctx, "/actors/"+url.PathEscape(after.System), url.Values{"after": {after.Name}, "limit": {strconv.Itoa(limit)}}, &page)
}

// Actor describes an actor.
func (c *Client) Actor(ctx context.Context, id yr.Actor) (v yr.ActorView, err error) {
	return v, c.at.Get(ctx, actorPath(id), nil, &v)
}

// CallActor returns the result of an action. Payload and result are JSON; q has the options of docs/http-workloads.md.
func (c *Client) CallActor(ctx context.Context, id yr.Actor, action string, payload []byte, q url.Values) (result json.RawMessage, err error) {
	return result, c.sendBytes(ctx, http.MethodPost, actorPath(id)+"/"+url.PathEscape(action), q, payload, &result)
}

// ActorHistory lists an actor's revisions, the newest first. If before is not 0, it lists only older revisions.
func (c *Client) ActorHistory(ctx context.Context, id yr.Actor, before uint64, limit int) (page yr.ActorPage[yr.ActorRevision], err error) {
	q := url.Values{"limit": {strconv.Itoa(limit)}}
	if before > 0 {
		q.Set("before", strconv.FormatUint(before, 10))
	}
	return page, c.at.Get(ctx, actorPath(id)+"/history", q, &page)
}

// RestoreActor goes back to a revision, or if that is 0, to a time.
func (c *Client) RestoreActor(ctx context.Context, id yr.Actor, revision uint64, at time.Time) (r yr.ActorRestored, err error) {
	ctx, cancel := context.WithTimeout(ctx, actorTimeout)
	defer cancel()
	q := url.Values{"revision": {strconv.FormatUint(revision, 10)}}
	if revision == 0 {
		q = url.Values{"at": {at.Format(time.RFC3339Nano)}}
	}
	return r, c.at.Do(ctx, http.MethodPut, actorPath(id)+"/state", q, &r)
}

// DeleteActor removes an actor and its history.
func (c *Client) DeleteActor(ctx context.Context, id yr.Actor) error {
	ctx, cancel := context.WithTimeout(ctx, actorTimeout)
	defer cancel()
	return c.at.Do(ctx, http.MethodDelete, actorPath(id), nil, nil)
}

const deadPath = "/yr/v1/actors/dead-letters"

// DeadLetters lists the dead letters of an actor. An empty name selects the whole system, and an empty system selects all
// systems.
func (c *Client) DeadLetters(ctx context.Context, of yr.Actor, after string, limit int) (page yr.ActorPage[yr.DeadLetter], err error) {
	return page, c.at.Get(ctx, deadPath, url.Values{"system": {of.System}, "name": {of.Name}, "after": {after}, "limit": {strconv.Itoa(limit)}}, &page)
}

// RetryDeadLetters redelivers a dead letter. An empty id selects all that DeadLetters lists.
func (c *Client) RetryDeadLetters(ctx context.Context, of yr.Actor, id string) (yr.DeadLetterCount, error) {
	return c.deadLetterAction(ctx, http.MethodPost, deadPath+"/retry", of, id)
}

// DiscardDeadLetters deletes a dead letter. An empty id selects all that DeadLetters lists.
func (c *Client) DiscardDeadLetters(ctx context.Context, of yr.Actor, id string) (yr.DeadLetterCount, error) {
	return c.deadLetterAction(ctx, http.MethodDelete, deadPath, of, id)
}

func (c *Client) deadLetterAction(ctx context.Context, method, path string, of yr.Actor, id string) (n yr.DeadLetterCount, err error) {
	ctx, cancel := context.WithTimeout(ctx, actorTimeout)
	defer cancel()
	q := url.Values{"system": {of.System}, "name": {of.Name}, "id": {id}, "all": {strconv.FormatBool(id == "")}}
	return n, c.at.Do(ctx, method, path, q, &n)
}

// UnregisterActors forgets the types of a system.
func (c *Client) UnregisterActors(ctx context.Context, system string) error {
	return c.at.Do(ctx, http.MethodDelete, "/actors/"+url.PathEscape(system), nil, nil)
}

// AddActorSchema makes the messages of a FileDescriptorSet known, and lists them.
func (c *Client) AddActorSchema(ctx context.Context, set []byte) (page yr.ActorPage[string], err error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	return page, c.sendBytes(ctx, http.MethodPut, "/yr/v1/actors/schema", nil, set, &page)
}

// ImportActors stores a batch of states from Spawn.
func (c *Client) ImportActors(ctx context.Context, batch yr.ActorImport) (answer yr.ActorImportAnswer, err error) {
	ctx, cancel := context.WithTimeout(ctx, actorTimeout)
	defer cancel()
	body, _ := json.Marshal(batch) // cannot fail for this type
	return answer, c.sendBytes(ctx, http.MethodPost, httpapi.ActorImportPath, nil, body, &answer)
}

// SpawnPort opens a Spawn port on the node (0: any port) for a program that listens on the port host. The port stays open until
// held is closed; held ends if the node closes the port.
func (c *Client) SpawnPort(ctx context.Context, port, host int) (_ int, held io.ReadCloser, _ error) {
	resp, err := c.at.Stream(ctx, http.MethodPost, "/yr/v1/actors/port", url.Values{"port": {strconv.Itoa(port)}, "host": {strconv.Itoa(host)}})
	if err != nil {
		return 0, nil, err
	}
	var opened struct{ Port int }
	if err := json.NewDecoder(resp.Body).Decode(&opened); err != nil {
		_ = resp.Body.Close()
		return 0, nil, yr.Wrap("open a port for actors", yr.Communication, err)
	}
	return opened.Port, resp.Body, nil
}

func (c *Client) sendBytes(ctx context.Context, method, path string, q url.Values, body []byte, into any) error {
	resp, err := c.at.Send(ctx, method, path, q, body)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err == nil {
		err = json.Unmarshal(text, into)
	}
	return yr.Wrap("read the answer", yr.Communication, err)
}
