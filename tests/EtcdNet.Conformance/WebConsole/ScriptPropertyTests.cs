using EtcdNet.Testing;

namespace EtcdNet.Conformance.WebConsole;

/// <summary>Checks the console's conversions and layouts with random input, in the browser.</summary>
[Collection(ConsoleFixture.Name)]
public sealed class ScriptPropertyTests(ConsoleFixture console)
{
    [Fact]
    public Task A_key_survives_escaping_and_links() => CheckAsync(TestSeed.Next(), """
        const key = input = bytes();
        const text = formatKey(key);
        check(parseKey(text) === key, 'parseKey reverses formatKey');
        check(!/[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/u.test(text), 'the text is printable');
        const query = new URL(keyHref(key), location).hash.split('?')[1];
        check(parseKey(new URLSearchParams(query).get('key') ?? '') === key, 'a link keeps the key');
        const end = prefixEnd(key);
        check(end === '\0' ? /^\xff*$/.test(key) : key + bytes() < end, 'prefixEnd follows the keys of the prefix');
        """);

    [Fact]
    public Task A_value_survives_the_editor() => CheckAsync(TestSeed.Next(), """
        const value = input = bytes();
        const area = document.createElement('textarea');
        for (const encoding of ['hex', editableEncoding(value)]) {
          area.value = toEditable(value, encoding);
          check(fromEditable(area.value, encoding) === value, `a textarea keeps the value as ${encoding}`);
        }
        check(fromEditable(toEditable(value, 'hex') + pick(['0', '0g', '-1']), 'hex') === null, 'bad hex is rejected');

        const json = depth => pick([
          bytes, () => next(99) - 9, () => null,
          () => list(depth, () => json(depth - 1)),
          () => Object.fromEntries(list(depth, () => [bytes(), json(depth - 1)])),
        ])();
        input = [json(4)];
        check(indentJson(JSON.stringify(input, null, next(3))) === JSON.stringify(input, null, 2), 'JSON is indented');
        """);

    [Fact]
    public Task Only_a_new_value_that_looks_like_json_gets_a_warning() => CheckAsync(TestSeed.Next(), """
        input = pick(['[core]\n', '[[table]]\n', '[::1]:80', '[2020-01-02] ', '{{ name }}', 'a']) + bytes();
        check(brokenJson('', input) === null, 'other text gets no warning');
        const json = encodeText(JSON.stringify(pick([{ a: bytes() }, [bytes()], [{}], [1, 2]])));
        check(brokenJson('', input = json) === null, 'JSON gets no warning');
        check(brokenJson('', input = json.slice(0, -1)) !== null, 'truncated JSON gets a warning');
        """);

    [Fact]
    public Task A_diff_turns_the_old_lines_into_the_new_lines() => CheckAsync(TestSeed.Next(), """
        const before = list(40, () => pick('abcdef'));
        const after = before.flatMap(line => next(8) ? line : list(3, () => pick('abcdef')));
        input = { before, after };
        const { rows, isTruncated } = diffLines(before, after, 1000);
        const [removed, added] = ['removed', 'added'].map(kind => rows.filter(row => row.kind === kind));
        check(removed.every(row => before[row.index] === row.line), 'removed rows are old lines');
        const patched = before.filter((_, i) => !removed.some(row => row.index === i));
        for (const row of added) patched.splice(row.index, 0, row.line);
        check(!isTruncated && patched.join() === after.join(), 'the changes produce the new lines');
        check(rows.every(row => row.kind !== 'same' || after[row.index] === row.line), 'the context is correct');
        const short = diffLines(before, after, 10);
        check(short.rows.length <= 10 && short.isTruncated === rows.length > 10, 'truncation is reported');
        """);

    [Fact]
    public Task Treemap_tiles_fill_the_rectangle_in_proportion() => CheckAsync(TestSeed.Next(), """
        const weights = [1, ...list(40, () => 1 + next(10 ** next(6)))].sort((a, b) => b - a);
        const [width, height] = [200 + next(1500), 100 + next(500)];
        input = { weights, width, height };
        const tiles = squarify(weights, width, height);
        const total = weights.reduce((a, b) => a + b);
        const overlap = (a, b) => Math.max(0, Math.min(a.x + a.width, b.x + b.width) - Math.max(a.x, b.x))
          * Math.max(0, Math.min(a.y + a.height, b.y + b.height) - Math.max(a.y, b.y));
        check(tiles.length === weights.length, 'each weight has a tile');
        tiles.forEach((tile, i) => {
          const area = weights[i] / total * width * height;
          check(Math.abs(tile.width * tile.height - area) < 1e-3, 'the area is proportional');
          check(Math.abs(overlap(tile, { x: 0, y: 0, width, height }) - area) < 1e-3, 'the tile is inside');
          check(tiles.slice(0, i).every(other => overlap(tile, other) < 1e-3), 'tiles do not overlap');
        });
        """);

    private Task CheckAsync(int seed, string property) => console.VisitAsync("backups", async page =>
    {
        string failure = await page.Page.EvaluateAsync<string>($$"""
            async seed => {
              const { encodeText, formatKey, parseKey, prefixEnd } = await import('/console/core/bytes.js');
              const { brokenJson, editableEncoding, fromEditable, indentJson, toEditable } =
                await import('/console/core/value.js');
              const { diffLines } = await import('/console/core/diff.js');
              const { keyHref } = await import('/console/core/route.js');
              const { squarify } = await import('/console/views/usage/squarify.js');
              const next = limit => Math.floor((seed = Math.imul(seed, 1664525) + 1013904223 >>> 0) / 2 ** 32 * limit);
              const pick = items => items[next(items.length)];
              const list = (lengthMax, create) => Array.from({ length: next(lengthMax + 1) }, create);
              const fragments = [
                ...'ab /\\"%+&#?\0\t\r\né€😀\u202e\ufeff\u200c\u2028\u{e0001}', '\r\n', '\\x41', '\\u{41}', '\\n',
              ].map(encodeText).concat('\xff', '\xc0\x80', '\xed\xb2\x80', '\xf4\x90\x80\x80', '\xe2\x82');
              const bytes = () => list(8, () => next(8) ? pick(fragments) : String.fromCharCode(next(256))).join('');
              const check = (holds, rule) => { if (!holds) throw new Error(rule); };
              let input;
              try {
                for (let round = 0; round < 2000; round++) { {{property}} }
                return '';
              } catch (error) {
                return `${error.message}: ${JSON.stringify(input)}`;
              }
            }
            """, seed);
        Assert.True(failure.Length == 0, $"seed {seed} violates: {failure}");
    });
}
