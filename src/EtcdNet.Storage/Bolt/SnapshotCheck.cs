using EtcdNet.StateMachine;

namespace EtcdNet.Storage.Bolt;

/// <summary>
/// Validates the checksum, every page and every record of a snapshot file. A file that passes can be restored.
/// </summary>
public static class SnapshotCheck
{
    private const int PageProblemsMax = 10;

    /// <summary>Validates a snapshot file.</summary>
    /// <param name="file">The snapshot.</param>
    /// <param name="needsChecksum">Whether a missing checksum is an error.</param>
    /// <returns>One message per problem, with its location. The list is empty if the file is valid.</returns>
    public static IReadOnlyList<string> Run(SnapshotFile file, bool needsChecksum)
    {
        var problems = new List<string>();
        if (needsChecksum || file.HasChecksum)
            Try(problems, file.VerifyChecksum);
        int before = problems.Count;
        Try(problems, () => CheckPages(file, problems));
        // Checking the records on corrupt pages would only repeat the errors.
        if (problems.Count == before)
            Try(problems, () => CheckRecords(file.BeginPass("checking the records")));
        return problems;
    }

    private static void CheckPages(SnapshotFile file, List<string> problems)
    {
        var map = new BoltPageMap();
        BoltDatabase database = file.BeginPass("checking the pages", map.Add);
        int before = problems.Count;
        foreach (string bucket in database.Buckets)
        {
            Try(problems, () =>
            {
                foreach (BoltPair _ in database.Pairs(bucket))
                {
                }
            }, $"bucket {bucket}: ");
        }
        // Page usage is known only if every page was readable.
        if (problems.Count == before)
            problems.AddRange(map.FindProblems(database, database.ReadFreelist()).Take(PageProblemsMax));
    }

    private static void CheckRecords(BoltDatabase database)
    {
        var reader = new EtcdDatabaseReader(database);
        EtcdState state = reader.ReadBackupState();
        state.RejectNewerSchema();
        var records = new DatabaseRecords(database);
        StateImage image = state.ToImage(reader.MeasureKeys().Revision, state.Index, state.Term);
        database.Progress?.Begin("checking the keys", database.Size);
        new StateMachine.StateMachine(records, minLeaseTtl: 1).Import(image, records);
    }

    private static void Try(List<string> problems, Action check, string where = "")
    {
        try
        {
            check();
        }
        catch (Exception error) when (error is InvalidDataException or StateCorruptedException or BackendCorruptedException)
        {
            problems.Add(where + error.Message);
        }
    }
}
