package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// A resource is one kind of Kubernetes object. As in the API server, each has its own client.
type resource struct {
	client  *clientv3.Client
	meter   *meter
	prefix  string
	value   string
	objects []object
	events  eventCheck
	latest  atomic.Int64 // The revision of a recent write.
}

// An object is locked while it is being updated.
type object struct {
	sync.Mutex
	revision int64
}

func newResource(client *clientv3.Client, meter *meter, name string, count, valueBytes int) *resource {
	value := make([]byte, valueBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	return &resource{
		client: client, meter: meter, prefix: "/registry/" + name + "/", value: string(value),
		objects: make([]object, count),
	}
}

// key returns an object's key. As in a real cluster, the order of the keys is not that of their creation.
func (r *resource) key(number int) string { return r.keyAt(uint32(number) * 2654435761) }

func (r *resource) keyAt(position uint32) string {
	return fmt.Sprintf("%sdefault/%08x-object", r.prefix, position)
}

// fill creates the objects, several in each transaction.
func (r *resource) fill() {
	const writers = 100
	batch := 15_000 / (len(r.key(0)) + len(r.value))
	var running sync.WaitGroup
	for writer := range writers {
		running.Go(func() {
			for first := writer * batch; first < len(r.objects); first += writers * batch {
				r.create(first, min(first+batch, len(r.objects)))
			}
		})
	}
	running.Wait()
}

func (r *resource) create(first, end int) {
	var puts []clientv3.Op
	for number := first; number < end; number++ {
		puts = append(puts, clientv3.OpPut(r.key(number), r.value))
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	response, err := r.client.Txn(ctx).Then(puts...).Commit()
	check(err, "filling")
	for number := first; number < end; number++ {
		r.objects[number].revision = response.Header.Revision
	}
}

// watch starts the API server's watch of the resource, and checks its events.
func (r *resource) watch(from int64) {
	responses := r.client.Watch(clientv3.WithRequireLeader(context.Background()), r.prefix,
		clientv3.WithPrefix(), clientv3.WithRev(from), clientv3.WithPrevKV(), clientv3.WithProgressNotify())
	go func() {
		for response := range responses {
			check(response.Err(), "watching "+r.prefix)
			for _, event := range response.Events {
				r.meter.record("events", r.events.receive(event, r.value))
			}
		}
		fail("the watch of %s has ended", r.prefix)
	}()
}

// update rewrites the next object.
func (r *resource) update(ctx context.Context, sequence int, due time.Time) {
	// A prime, so that the updates visit all objects in an order that differs from that of their creation.
	const stride = 15_485_863
	number := sequence * stride % len(r.objects)
	object := &r.objects[number]
	object.Lock()
	defer object.Unlock()
	change := change{r.key(number), object.revision}
	r.events.expect(change, due)
	revision := r.write(ctx, change, clientv3.NoLease, due)
	r.events.settle(change, revision)
	if revision != 0 {
		object.revision = revision
		r.meter.updates.Add(1)
	}
}

// write sends the API server's transaction for an update, or for a creation if there is no previous revision. It
// returns the new revision, or 0 if the member was too busy.
func (r *resource) write(ctx context.Context, c change, lease clientv3.LeaseID, due time.Time) int64 {
	txn := r.client.Txn(ctx).
		If(clientv3.Compare(clientv3.ModRevision(c.key), "=", c.previous)).
		Then(clientv3.OpPut(c.key, r.value, clientv3.WithLease(lease)))
	if c.previous != 0 {
		txn = txn.Else(clientv3.OpGet(c.key))
	}
	response, err := txn.Commit()
	if errors.Is(err, rpctypes.ErrTooManyRequests) {
		r.meter.dropped.Add(1)
		return 0
	}
	check(err, "writing")
	if !response.Succeeded {
		fail("the comparison of %s failed", c.key)
	}
	r.meter.record("writes", due)
	r.meter.bytes.Add(int64(len(c.key) + len(r.value)))
	r.latest.Store(response.Header.Revision)
	return response.Header.Revision
}

// read sends a range request, which must return this number of objects.
func (r *resource) read(ctx context.Context, key string, count int, options ...clientv3.OpOption) {
	response, err := r.client.Get(ctx, key, options...)
	check(err, "reading")
	if len(response.Kvs) != count || string(response.Kvs[count-1].Value) != r.value {
		fail("a read from %s returned %d of %d keys, or a wrong value", key, len(response.Kvs), count)
	}
}
