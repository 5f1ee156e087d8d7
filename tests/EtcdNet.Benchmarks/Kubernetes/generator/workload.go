package main

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	pageKeys          = 500
	leaseReuseSeconds = 20
	leaseTTL          = 35
)

// A workload is the model of a control plane that docs/performance.md describes.
type workload struct {
	meter               *meter
	nodes, pods, events *resource
	compactor           *clientv3.Client
	lease, compactTo    atomic.Int64
}

func newWorkload(nodes int, connect func() *clientv3.Client) *workload {
	meter := &meter{}
	return &workload{
		meter:     meter,
		nodes:     newResource(connect(), meter, "leases", nodes, 480),
		pods:      newResource(connect(), meter, "pods", nodes*10, 2000),
		events:    newResource(connect(), meter, "events", 0, 600),
		compactor: connect(),
	}
}

// fill creates the nodes and pods, and starts to watch them.
func (w *workload) fill() {
	w.pods.fill()
	w.nodes.fill()
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	response, err := w.compactor.Get(ctx, w.nodes.key(0))
	check(err, "reading the revision")
	revision := response.Header.Revision
	w.nodes.latest.Store(revision)
	w.compactTo.Store(revision)
	w.nodes.watch(revision + 1)
	w.pods.watch(revision + 1)
}

// run sends the load, and waits for its responses and events.
func (w *workload) run(length, compaction time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	w.grant(ctx)
	cancel()
	nodes, start := float64(len(w.nodes.objects)), w.meter.begin()
	var running sync.WaitGroup
	for _, writes := range []source{
		{nodes / 10, w.nodes.update}, {nodes / 200, w.pods.update}, {nodes / 200, w.createEvent},
	} {
		running.Go(func() { w.meter.dropped.Add(int64(writes.play(start, length))) })
	}
	for _, others := range []source{
		{100, w.getPod}, {2, w.listPods},
		every(compaction, w.compact), every(leaseReuseSeconds*time.Second, w.grant),
	} {
		running.Go(func() { others.play(start, length) })
	}
	running.Wait()
	w.nodes.events.finish()
	w.pods.events.finish()
}

// every returns a source that first acts after one interval.
func every(interval time.Duration, act func(context.Context)) source {
	return source{1 / interval.Seconds(), func(ctx context.Context, number int, _ time.Time) {
		if number > 0 {
			act(ctx)
		}
	}}
}

func (w *workload) createEvent(ctx context.Context, number int, due time.Time) {
	w.events.write(ctx, change{key: w.events.key(number)}, clientv3.LeaseID(w.lease.Load()), due)
}

func (w *workload) getPod(ctx context.Context, number int, due time.Time) {
	w.pods.read(ctx, w.pods.key(int(share(number)*float64(len(w.pods.objects)))), 1)
	w.meter.record("reads", due)
}

// listPods reads a page from the middle of a list, at a recent revision.
func (w *workload) listPods(ctx context.Context, number int, due time.Time) {
	position := share(number) * (1 - 2.0*pageKeys/float64(len(w.pods.objects))) * math.MaxUint32
	w.pods.read(ctx, w.pods.keyAt(uint32(position)), pageKeys, clientv3.WithLimit(pageKeys),
		clientv3.WithRange(clientv3.GetPrefixRangeEnd(w.pods.prefix)), clientv3.WithRev(w.nodes.latest.Load()))
	w.meter.record("pages", due)
}

// compact compacts to the revision of the previous round, like the API server.
func (w *workload) compact(ctx context.Context) {
	_, err := w.compactor.Compact(ctx, w.compactTo.Swap(w.nodes.latest.Load()))
	check(err, "compacting")
}

func (w *workload) grant(ctx context.Context) {
	response, err := w.events.client.Grant(ctx, leaseTTL)
	check(err, "granting a lease")
	w.lease.Store(int64(response.ID))
}

// share returns a random number from 0 to 1 that is the same in every run.
func share(seed int) float64 { return rand.New(rand.NewPCG(1, uint64(seed))).Float64() }
