package main

import (
	"context"
	"sync"
	"time"
)

const (
	// Three sources write, and etcd rejects writes while 5,000 are waiting to be applied.
	inFlightMax = 1500

	// The API server's default for --request-timeout.
	requestTimeout = time.Minute
)

// A source sends one kind of request at a fixed rate. The first request has the number 0.
type source struct {
	perSecond float64
	send      func(ctx context.Context, number int, due time.Time)
}

// play sends each request when it is due, without waiting for earlier ones unless inFlightMax are open. It returns
// after the last response, with the number of requests that still had to wait at the end and were never sent.
func (s source) play(start time.Time, length time.Duration) (unsent int) {
	offset := func(number int) time.Duration { return time.Duration(float64(number) / s.perSecond * 1e9) }
	var running sync.WaitGroup
	numbers := make(chan int)
	// Workers are reused, because a new goroutine would have to grow its stack for each call.
	work := func() {
		for number := range numbers {
			ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
			s.send(ctx, number, start.Add(offset(number)))
			cancel()
		}
	}
	timer := time.NewTimer(0)
	for number, workers := 0, 0; offset(number) < length; number++ {
		if wait := offset(number) - time.Since(start); wait > 0 {
			timer.Reset(wait)
			<-timer.C
		}
		select {
		case numbers <- number:
			continue
		default:
		}
		if workers < inFlightMax {
			workers++
			running.Go(work)
		} else if time.Since(start) >= length {
			unsent++
			continue
		}
		numbers <- number
	}
	close(numbers)
	running.Wait()
	return unsent
}
