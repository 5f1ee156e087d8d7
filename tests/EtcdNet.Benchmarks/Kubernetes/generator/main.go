// Command generator sends the requests of a Kubernetes control plane through etcd's Go client.
//
// It creates the objects, prints "filled", and starts the load after a line on its standard input. It exits with 1 if
// a call fails, or if a watch event is wrong or missing. Generator.cs reads its reports.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func main() {
	var certificates transport.TLSInfo
	endpoints := flag.String("endpoints", "", "client URLs, separated by commas")
	nodes := flag.Int("nodes", 5000, "number of nodes, at least 200")
	length := flag.Duration("duration", time.Minute, "length of the run")
	compaction := flag.Duration("compact-every", 20*time.Second, "time between compactions")
	period := flag.Duration("report-every", 10*time.Second, "time between reports")
	flag.StringVar(&certificates.TrustedCAFile, "cacert", "", "CA of the members")
	flag.StringVar(&certificates.CertFile, "cert", "", "client certificate")
	flag.StringVar(&certificates.KeyFile, "key", "", "key of the client certificate")
	flag.Parse()
	if *endpoints == "" || *nodes < 200 {
		flag.Usage()
		os.Exit(2)
	}

	// The live heap is small, so Go's default would collect many times per second, on the cores of the members.
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(256 << 20)

	load := newWorkload(*nodes, func() *clientv3.Client { return connect(*endpoints, certificates) })
	load.fill()
	fmt.Println("filled")
	_, err := bufio.NewReader(os.Stdin).ReadString('\n')
	check(err, "waiting for the start")

	done := make(chan struct{})
	reports := time.Tick(*period)
	go func() {
		load.run(*length, *compaction)
		close(done)
	}()
	for {
		select {
		case <-reports:
			load.meter.report("period")
		case <-done:
			load.meter.report("end")
			// The process stays until its input ends, so that the caller can read its CPU time.
			_, _ = os.Stdin.Read(make([]byte, 1))
			return
		}
	}
}

// connect returns a client with the API server's settings. It sends its calls to the members in turn.
func connect(endpoints string, certificates transport.TLSInfo) *clientv3.Client {
	config := clientv3.Config{
		Endpoints:            strings.Split(endpoints, ","),
		DialTimeout:          20 * time.Second,
		DialKeepAliveTime:    30 * time.Second,
		DialKeepAliveTimeout: 10 * time.Second,
	}
	if !certificates.Empty() {
		var err error
		config.TLS, err = certificates.ClientConfig()
		check(err, "reading the certificates")
	}
	client, err := clientv3.New(config)
	check(err, "connecting")
	return client
}

func check(err error, action string) {
	if err != nil {
		fail("%s: %v", action, err)
	}
}

func fail(format string, arguments ...any) {
	fmt.Fprintf(os.Stderr, format+"\n", arguments...)
	os.Exit(1)
}
