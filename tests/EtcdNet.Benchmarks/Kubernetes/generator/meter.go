package main

import (
	"bufio"
	"fmt"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// growth is the ratio between the bounds of two latency buckets.
const growth = 1.02

// A meter counts the work of a run, and keeps a latency histogram for each second in which requests were due.
type meter struct {
	updates atomic.Int64 // Acknowledged updates of nodes and pods.
	dropped atomic.Int64 // Writes that were due, but were rejected as too many or never sent.
	bytes   atomic.Int64 // The size of the written keys and values.

	mutex  sync.Mutex
	start  time.Time
	counts map[bucket]int
}

type bucket struct {
	series        string
	second, power int
}

// begin starts the clock, and returns the time.
func (m *meter) begin() time.Time {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.start, m.counts = time.Now(), map[bucket]int{}
	return m.start
}

// record adds the time since a request was due.
func (m *meter) record(series string, due time.Time) {
	power := int(math.Ceil(math.Log(max(time.Since(due).Seconds()*1000, 0.01)) / math.Log(growth)))
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.counts[bucket{series, int(due.Sub(m.start) / time.Second), power}]++
}

// report prints "SERIES SECOND MILLISECONDS COUNT" for the new latencies, and then "LABEL UPDATES DROPPED BYTES".
func (m *meter) report(label string) {
	m.mutex.Lock()
	counts := m.counts
	m.counts = make(map[bucket]int, len(counts))
	m.mutex.Unlock()
	output := bufio.NewWriterSize(os.Stdout, 64<<10)
	for key, count := range counts {
		fmt.Fprintf(output, "%s %d %.3f %d\n", key.series, key.second, math.Pow(growth, float64(key.power)), count)
	}
	fmt.Fprintln(output, label, m.updates.Load(), m.dropped.Load(), m.bytes.Load())
	check(output.Flush(), "reporting")
}
