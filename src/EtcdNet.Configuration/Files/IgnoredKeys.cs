using EtcdNet.Configuration.Flags;

namespace EtcdNet.Configuration.Files;

/// <summary>Collects the keys of a configuration file that set nothing, with all keys under them.</summary>
internal sealed class IgnoredKeys(string path, FileDocument file)
{
    /// <summary>The keys that were found.</summary>
    public List<IgnoredSetting> Found { get; } = [];

    /// <summary>Adds a key that is not a setting in its section.</summary>
    public void AddUnknown(string section, FileKey key) =>
        Add(section, key, key.Value, "it is misspelled or in the wrong section", isRepeated: false);

    /// <summary>Adds a key that a later one replaces.</summary>
    public void AddRepeated(string section, FileKey key, FileKey by)
    {
        // The names and revocations of a section mean nothing under another CA.
        if (CaOf(by) is not [_, ..] ca || ca == CaOf(key))
            Add(section, key, key.Value, $"line {by.Line} replaces it", isRepeated: true);

        static string? CaOf(FileKey key) => ((key.Value as FileMapping)?.Keys.All
            .FirstOrDefault(static inner => inner.Name == "trusted-ca-file")?.Value as FileScalar)?.Text;
    }

    /// <summary>Adds the keys of all documents but the first.</summary>
    public void AddLaterDocuments()
    {
        foreach (FileNode root in file.Later)
            Add("", null, root, "only the first document is read", isRepeated: false);
    }

    private void Add(string section, FileKey? key, FileNode value, string cause, bool isRepeated)
    {
        // An anchored value is read where its aliases are.
        if (value is FileScalar { IsNull: true } || file.Aliased.Contains(value))
            return;
        if (value is FileMapping mapping)
        {
            foreach (FileKey inner in mapping.Keys.All.Where(static inner => !inner.IsMerged))
                Add(key is null ? section : $"{section}{key.Name}.", inner, inner.Value, cause, isRepeated);
        }
        else if (value is FileList list && list.Items.Any(static item => item is FileMapping))
        {
            foreach (FileNode item in list.Items)
                Add(section, key, item, cause, isRepeated);
        }
        else if (key is not null)
        {
            string name = section + key.Name;
            int last = name.LastIndexOf('.') + 1;
            Found.Add(new IgnoredSetting(
                name[last..], flag => FileValue.Text(flag, value) ?? "", $"{path}: line {key.Line}: {name}", cause)
            {
                Section = name[..last],
                IsRepeated = isRepeated,
            });
        }
    }
}
