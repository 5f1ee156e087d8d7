using EtcdNet.Runtime;
using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace EtcdNet.Configuration.Files;

/// <summary>The contents of a configuration file.</summary>
/// <param name="Root">The first document; null if there is none.</param>
/// <param name="NextLine">The line where a second document starts, if any. etcd ignores that document.</param>
/// <param name="Later">The documents after the first, as far as they are valid.</param>
/// <param name="Aliased">The values that an alias refers to.</param>
internal sealed record FileDocument(
    FileNode? Root, long? NextLine, IReadOnlyList<FileNode> Later, IReadOnlySet<FileNode> Aliased);

/// <summary>Parses YAML, including JSON, anchors and merge keys.</summary>
internal sealed class FileParser
{
    private const int DepthMax = 100;
    private const string MergeKey = "<<";

    private readonly string path;
    private readonly Scanner scanner;
    private readonly Parser parser;
    private readonly Dictionary<AnchorName, FileNode> anchors = [];
    private readonly HashSet<FileNode> aliased = new(ReferenceEqualityComparer.Instance);

    private FileParser(string text, string path)
    {
        this.path = path;
        scanner = new Scanner(new StringReader(text));
        parser = new Parser(scanner);
    }

    /// <summary>Parses the text. <paramref name="path"/> is used only in errors.</summary>
    /// <exception cref="ConfigurationException">The text is not valid YAML. The message names the line.</exception>
    public static FileDocument Parse(string text, string path)
    {
        var file = new FileParser(text, path);
        try
        {
            return file.Read();
        }
        catch (YamlException error)
        {
            throw file.SyntaxError(error.Start.Line, error.Message);
        }
        catch (InvalidOperationException)
        {
            // YamlDotNet throws this for an unclosed flow sequence.
            throw file.SyntaxError(file.scanner.CurrentPosition.Line, "A bracket is not closed.");
        }
    }

    private FileDocument Read()
    {
        parser.Consume<StreamStart>();
        if (!parser.TryConsume<DocumentStart>(out _))
            return new FileDocument(null, null, [], aliased);
        FileNode root = Node(0);
        parser.Consume<DocumentEnd>();
        long? nextLine = parser.Accept<DocumentStart>(out var next) ? next.Start.Line : null;
        return new FileDocument(root, nextLine, LaterDocuments(), aliased);
    }

    private List<FileNode> LaterDocuments()
    {
        List<FileNode> documents = [];
        try
        {
            while (parser.TryConsume<DocumentStart>(out _))
            {
                documents.Add(Node(0));
                parser.Consume<DocumentEnd>();
            }
        }
        catch (Exception error) when (error is YamlException or InvalidOperationException or ConfigurationException)
        {
            // etcd does not parse these documents, so they need not be valid.
        }
        return documents;
    }

    private FileNode Node(int depth)
    {
        // Errors do not quote the text, because it may be a password.
        if (parser.TryConsume<AnchorAlias>(out var alias))
        {
            FileNode anchored = anchors.GetValueOrDefault(alias.Value)
                ?? throw Error(alias, "the alias has no anchor before it; a text that begins with * needs quotes");
            aliased.Add(anchored);
            return anchored;
        }
        var start = parser.Require<NodeEvent>();
        if (depth > DepthMax)
            throw Error(start, "too deep");
        FileNode node = start switch
        {
            SequenceStart => List(depth),
            MappingStart => Mapping(depth),
            _ => Scalar(),
        };
        if (!start.Anchor.IsEmpty)
            anchors[start.Anchor] = node;
        return node;
    }

    private FileScalar Scalar()
    {
        var scalar = parser.Consume<Scalar>();
        if (scalar.Value.Contains(TextFile.Invalid))
            throw Error(scalar, TextFile.NotText);
        // Drop the trailing newline of a block scalar, which is not meant to be part of the value.
        return new FileScalar(scalar.Start.Line, scalar.Value.TrimEnd('\n'), scalar.IsPlainImplicit);
    }

    private FileList List(int depth)
    {
        var start = parser.Consume<SequenceStart>();
        var items = new List<FileNode>();
        while (!parser.TryConsume<SequenceEnd>(out _))
            items.Add(Node(depth + 1));
        return new FileList(start.Start.Line, items);
    }

    private FileMapping Mapping(int depth)
    {
        var start = parser.Consume<MappingStart>();
        var keys = new FileKeys();
        while (!parser.TryConsume<MappingEnd>(out _))
        {
            ParsingEvent place = parser.Current!;
            if (Node(depth + 1) is not FileScalar key)
                throw Error(place, "a key must be text, not a list or { }");
            FileNode value = Node(depth + 1);
            if (key is { Text: MergeKey, IsPlain: true })
                Merge(value, keys);
            else
                keys.Add(new FileKey(key.Text, key.Line, value));
        }
        return new FileMapping(start.Start.Line, keys);
    }

    /// <summary>Applies a merge key. In a list of mappings, earlier ones take precedence.</summary>
    private void Merge(FileNode value, FileKeys keys)
    {
        IEnumerable<FileNode> sections = value is FileList list ? list.Items.Reverse() : [value];
        foreach (FileNode section in sections)
        {
            if (section is not FileMapping mapping)
                throw new ConfigurationException(
                    $"{path}: line {section.Line}: {MergeKey} takes keys with values, or a list of mappings");
            keys.Merge(mapping.Keys);
        }
    }

    private ConfigurationException SyntaxError(long line, string message) => new(
        $"{path}: line {line}: not valid YAML: {message.TrimEnd('.')}"
        + (scanner.CurrentPosition.Line > line ? $"; the parser stopped on line {scanner.CurrentPosition.Line}" : ""));

    private ConfigurationException Error(ParsingEvent place, string message) => new($"{path}: line {place.Start.Line}: {message}");
}
