package main

import (
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// A change identifies a write by its key and the revision that it replaces.
type change struct {
	key      string
	previous int64
}

// An eventCheck verifies that a watch delivers each update once and in order.
type eventCheck struct {
	due     sync.Map       // When each change was due whose event has not arrived.
	missing sync.WaitGroup // Counts those changes.
	balance atomic.Int64   // The revisions of the responses minus those of the events.
	last    int64          // The revision of the last event.
}

// expect announces an update. Its event can arrive before its response.
func (c *eventCheck) expect(update change, due time.Time) {
	c.missing.Add(1)
	c.due.Store(update, due)
}

// settle takes the revision of an update, which is 0 if it was rejected.
func (c *eventCheck) settle(update change, revision int64) {
	c.balance.Add(revision)
	if revision == 0 {
		c.take(update)
	}
}

// receive checks an event, and returns when its update was due.
func (c *eventCheck) receive(event *clientv3.Event, value string) time.Time {
	now, before := event.Kv, event.PrevKv
	if now.ModRevision <= c.last || before == nil || before.Version != now.Version-1 ||
		string(now.Value) != value || string(before.Value) != value {
		fail("the event at revision %d is wrong or out of order", now.ModRevision)
	}
	c.last = now.ModRevision
	c.balance.Add(-now.ModRevision)
	return c.take(change{string(now.Key), before.ModRevision})
}

// finish waits for the remaining events. All updates must be settled.
func (c *eventCheck) finish() {
	timeout := time.AfterFunc(requestTimeout, func() {
		for update := range c.due.Range {
			fail("the event is missing for the update of %+v", update)
		}
	})
	c.missing.Wait()
	timeout.Stop()
	if c.balance.Load() != 0 {
		fail("the revisions of the events differ from those of the responses")
	}
}

func (c *eventCheck) take(update change) time.Time {
	due, found := c.due.LoadAndDelete(update)
	if !found {
		fail("there is an event without a successful update of %+v", update)
	}
	c.missing.Done()
	return due.(time.Time)
}
