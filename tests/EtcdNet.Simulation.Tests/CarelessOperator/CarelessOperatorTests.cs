using System.Collections.Immutable;
using EtcdNet.Raft;
using EtcdNet.Simulation.Tests.Replicas;
using EtcdNet.Testing;

namespace EtcdNet.Simulation.Tests.CarelessOperator;

/// <summary>
/// An operator wipes volumes, mounts old copies, restores some or all members from any snapshot, and starts and kills
/// them in any order. <see cref="World"/> checks that members that replicate never disagree or lose data.
/// </summary>
public sealed class CarelessOperatorTests(ITestOutputHelper output)
{
    private const int Actions = 30;
    private const int CalmStepsMax = 50_000;

    [Fact]
    public void Members_that_replicate_never_disagree_and_a_correct_procedure_then_works()
    {
        int first = TestSeed.Next() / 2, majorities = 0, unconfirmed = 0, risks = 0;
        foreach (int seed in Enumerable.Range(first, Soak.Size("ETCDNET_OPERATOR_SEEDS", 60, soak: 1000)))
        {
            try
            {
                World world = NewWorld(seed, usesHistories: true);
                MakeMistakes(world);
                majorities += AssertMajorityServes(world) ? 1 : 0;
                StartOver(world);
                (unconfirmed, risks) = (unconfirmed + world.UnconfirmedAdmissions, risks + world.TookRisk.Count);
            }
            catch (HistoryViolationException violation)
            {
                Assert.Fail($"ETCDNET_SEED={2L * seed}: {violation}");
            }
        }
        output.WriteLine($"{majorities} majorities served, {unconfirmed} unconfirmed admissions, {risks} risks taken");
    }

    [Fact]
    public void Without_histories_the_same_mistakes_corrupt_the_cluster()
    {
        int corrupted = Enumerable.Range(0, 20).Count(static seed =>
            Record.Exception(() => MakeMistakes(NewWorld(seed, usesHistories: false))) is HistoryViolationException);
        Assert.InRange(corrupted, 10, 20);
    }

    [Fact]
    public void An_upgraded_cluster_gets_one_inherited_ID()
    {
        for (int seed = 0; seed < 20; seed++)
        {
            var world = new World(new Random(seed), 3 + (seed % 3), usesHistories: true);
            MountUpgraded(world);
            RestartAtRandom(world, world.Ids);
            AssertWorks(world, world.Ids);
            Assert.All(world.Running, static member => Assert.True(member.Agreement.Record.IsInherited));
        }
    }

    private static World NewWorld(int seed, bool usesHistories)
    {
        var random = new Random(seed);
        var world = new World(random, random.GetItems([2, 3, 3, 3, 4, 5], 1)[0], usesHistories);
        if (random.Next(4) == 0)
            MountUpgraded(world);
        else
            Array.ForEach(world.Ids, id => world.Mount(id, Volume.Bootstrapping(world.Ids.Length)));
        return world;
    }

    private static void MountUpgraded(World world)
    {
        var data = Data.Of([world.NewWrite()], world.Ids.Length, haveStarted: true);
        Array.ForEach(world.Ids, id => world.Mount(id, new Volume(data, new EntryId(2, 20), new HardState(2, 0, 20))));
    }

    private static void MakeMistakes(World world)
    {
        (Random random, int size) = (world.Random, world.Ids.Length);
        List<ImmutableList<int>> snapshots = [[world.NewWrite()]];
        List<(ulong Id, Volume Volume)> copies = [];
        Dictionary<ulong, Volume> newest = [];
        for (int action = 0; action < Actions; action++)
        {
            ulong[] some = [.. world.Ids.Where(_ => random.Next(2) == 0)];
            switch (random.Next(12))
            {
                case 0:
                    Array.ForEach(some, id => Replace(id, Volume.Bootstrapping(size)));
                    break;
                case 1:
                    Array.ForEach(some, id => Replace(id, Volume.Joining));
                    break;
                case 2:
                    ImmutableList<int> snapshot = snapshots[random.Next(snapshots.Count)];
                    foreach (ulong id in random.Next(2) == 0 ? some : world.Ids)
                        Replace(id, Volume.Restored(random.Next(8) == 0 ? snapshot.Add(1) : snapshot, size));
                    break;
                case 3:
                    snapshots.AddRange(world.Running.Select(static member => member.Data.Writes));
                    copies.AddRange(some.Select(id => (id, world.VolumeOf(id))));
                    break;
                case 4 when copies.Count > 0:
                    MountCopy(copies[random.Next(copies.Count)]);
                    break;
                case 5 or 6:
                    Array.ForEach(some, world.Kill);
                    break;
                default:
                    Array.ForEach(random.Next(3) == 0 ? world.Ids : some, world.Start);
                    break;
            }
            Run(world, random.Next(random.Next(3) == 0 ? 15 : 200));
        }

        void Replace(ulong id, Volume volume)
        {
            Volume old = world.VolumeOf(id);
            if (old.Record is { } record)
                newest[record.Instance] = old;
            copies.Add((id, old));
            world.Mount(id, volume);
        }

        void MountCopy((ulong Id, Volume Volume) copy)
        {
            Replace(copy.Id, world.VolumeOf(copy.Id));
            bool isUnused = copy.Volume is { Record: null, State.Term: <= 1 };
            if (!isUnused && !(copy.Volume.Record is { } known && ReferenceEquals(newest[known.Instance], copy.Volume)))
            {
                // The directory was used after the copy was taken. Its own history cannot detect that, but all other
                // histories must still reject it, provided that it has an ID.
                if (copy.Volume.Record is not { HistoryId: not 0 and var history })
                    return;
                world.SetBack.Add(history);
            }
            world.Mount(copy.Id, copy.Volume);
        }
    }

    /// <summary>
    /// Ends the faults, and runs a random majority of a history: members with its data, and empty ones whose IDs have
    /// never run. Returns false if the mistakes have left no such majority.
    /// </summary>
    private static bool AssertMajorityServes(World world)
    {
        ulong[] shuffled = [.. world.Ids];
        world.Random.Shuffle(shuffled);
        if (shuffled.Select(world.VolumeOf).FirstOrDefault(volume => volume.Base.Members.Length > 0
            && volume.Record is { HistoryId: > 0 and var id } && !world.IsExempt(id))?.Record is not { } record)
            return false;
        ulong[] majority = [.. shuffled.Prepend(record.MemberId).Distinct()
            .Where(id => HasData(id) || IsUnused(id)).Take((shuffled.Length / 2) + 1)];
        if (majority.Length <= shuffled.Length / 2)
            return false;
        Array.ForEach([.. shuffled.Except(majority)], world.Kill);
        Array.ForEach([.. majority.Where(id => !HasData(id))], id => world.Mount(id, Volume.Joining));
        AssertWorks(world, majority);
        return true;

        bool HasData(ulong id) => world.VolumeOf(id).Record?.HistoryId == record.HistoryId;

        bool IsUnused(ulong id) => !world.HasRun(record.HistoryId, id) && !record.Participants.ContainsKey(id);
    }

    /// <summary>
    /// Bootstraps or restores all members. A bare quorum must work before the others start, and so must any majority
    /// after that.
    /// </summary>
    private static void StartOver(World world)
    {
        int size = world.Ids.Length;
        Volume volume = world.Random.Next(2) == 0 ? Volume.Bootstrapping(size) : Volume.Restored([1], size);
        Array.ForEach(world.Ids, id => world.Mount(id, volume));
        ulong[] shuffled = [.. world.Ids];
        world.Random.Shuffle(shuffled);
        ulong[] first = shuffled[..world.Random.Next((size / 2) + 1, size + 1)];
        RestartAtRandom(world, first);
        AssertWorks(world, first);
        Assert.True(AssertMajorityServes(world));
        AssertWorks(world, world.Ids);
    }

    private static void RestartAtRandom(World world, ulong[] ids)
    {
        for (int action = 0; action < Actions; action++)
        {
            ulong id = ids[world.Random.Next(ids.Length)];
            (world.Random.Next(3) == 0 ? world.Kill : (Action<ulong>)world.Start)(id);
            Run(world, world.Random.Next(8));
        }
    }

    private static void AssertWorks(World world, ulong[] ids)
    {
        world.IsRough = false;
        Array.ForEach(ids, world.Start);
        int mark = world.NewWrite();
        for (int step = 0; step < CalmStepsMax; step++)
        {
            world.Step();
            if (world.Running.All(member => member.HistoryId != 0 && member.Data.Writes.LastOrDefault() > mark))
            {
                Assert.Single(world.Running.DistinctBy(static member => member.HistoryId));
                return;
            }
        }
        throw new HistoryViolationException(
            $"the cluster does not work:\n{string.Join('\n', world.Running.Select(static member => member.Card))}");
    }

    private static void Run(World world, int steps)
    {
        for (int step = 0; step < steps; step++)
            world.Step();
    }
}
