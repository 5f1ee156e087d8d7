# shellcheck shell=bash
# The jobs of tests/run, in the order in which they start. A job is one test process. tests/schedule.sh defines `job`.
#
# Usage: job NAME PROJECT LOAD [OPTION...] [CLASS...]
#   LOAD         the CPU time that the job is expected to use, in tenths of a core. Jobs start while their sum fits into
#                the machine. A job with the load "idle" has no deadlines, and gets only the CPU time that others leave.
#                A job with the load "alone" shares the machine only with those.
#   threads=N    the number of classes that run at a time
#   online       needs the machine's network for NuGet, and therefore gets no network namespace
#   hang=TIME    how long the job may go without finishing a test
#   VARIABLE=X   an environment variable
#   CLASS        the beginning of test names, after the project's namespace. The longest match decides which job runs a
#                test, and the job without a class runs all other tests of its project.

# The default tier's only tests of real clusters. The other tiers run them in the jobs of Cluster.Tests below.
[ "$tier" != default ] || extra_job scenarios Cluster.Tests 10 threads=1 only=tier=default

# Unit tests, which run while the native executable is compiled.
job core Core.Tests 10
job host Host.Tests 7
job transport Transport.Tests 7
job peer Peer.Tests 7
job storage Storage.Tests 7
job repo-rules RepoRules.Tests 7
job simulation Simulation.Tests idle
job raft Raft.Tests idle
job state-machine StateMachine.Tests idle
job model Model.Tests idle
job protocol Protocol.Tests idle
[ "$tier" != default ] || return 0

# Tests that start processes.
job containers Containers.Tests 6 threads=1 hang=25m
job faults Cluster.Tests 6 threads=1 Faults.
job cluster Cluster.Tests 12 threads=2 hang=15m
job conformance Conformance 12 threads=2
job procedures Cluster.Tests 12 threads=2 hang=15m Procedures.
job doctor Conformance 8 threads=2 Diagnostics.
job clients Conformance 8 threads=2 EtcdCtl. Patroni. LanguageClients. Kubernetes.
job packages Conformance 8 threads=1 online hang=10m Packages. Documentation.
job commands Conformance 8 threads=2 Commands. Takeover. StoredData.
job console Conformance 8 threads=1 WebConsole.
job operations Conformance 8 threads=2 Maintenance. Startup. Telemetry. Observing. Inspection. V2.
job embedded Embedded.Tests 8 online
job windows Windows.Tests 6
job overload Cluster.Tests alone Overload.
# On a busy machine, a request can allocate up to a tenth more.
job budgets Conformance alone Budgets.

# In the release tier, the jobs above also run the tests with the trait tier=release. These jobs follow them.
[ "$tier" = release ] || return 0
barrier
extra_job long-seeds Simulation.Tests idle \
  ETCDNET_SIMULATION_SEEDS=10000 ETCDNET_JOIN_SEEDS=2000 ETCDNET_OPERATOR_SEEDS=1000 \
  SeedTests. Joining.JoiningTests. CarelessOperator.CarelessOperatorTests.
extra_job long-model Model.Tests idle ETCDNET_MODEL_OPERATIONS=1000000 ModelTests.
extra_job long-matrix Cluster.Tests 6 hang=40m ETCDNET_MATRIX=leader,follower Faults.FaultMatrixTests.
extra_job long-kubernetes Containers.Tests 6 hang=40m ETCDNET_KUBERNETES=ipv6,full,moves,replicas KubernetesTests.
extra_job long-frames Conformance 12 hang=20m ETCDNET_FRAME_SEEDS=2000 Protocol.Frames.
extra_job long-aging Cluster.Tests 15 hang=40m only=tier=release ETCDNET_AGING_ROUNDS=200 Growth.Aging.
extra_job long-client Cluster.Tests 12 hang=20m ETCDNET_CLIENT_ROUNDS=24 ClientLibrary.Faults.
extra_job long-crashes Conformance 8 hang=20m ETCDNET_KILL_ROUNDS=200 Crash.KillRoundsTests.
# These rows affect all members, and one saturates the processors. Other jobs could stall the leader long enough for an
# election, which fails the test.
extra_job long-matrix-all Cluster.Tests alone hang=15m ETCDNET_MATRIX=all- Faults.FaultMatrixTests.
extra_job long-overload Cluster.Tests alone hang=40m ETCDNET_OVERLOAD_SECONDS=1200 \
  Overload.OverloadTests.Members_survive_in_the_smallest_container
