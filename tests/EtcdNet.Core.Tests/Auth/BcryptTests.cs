using System.Text;
using EtcdNet.Core.Auth;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Errors;
using Org.BouncyCastle.Crypto.Generators;

namespace EtcdNet.Core.Tests.Auth;

/// <summary>Tests that password hashes are interchangeable with etcd's.</summary>
public sealed class BcryptTests
{
    // Published bcrypt test vectors, with the version prefix that etcd uses.
    [Theory]
    [InlineData("U*U", "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW")]
    [InlineData("", "$2a$05$CCCCCCCCCCCCCCCCCCCCC.7uG0VCzI2bS7j6ymqJi9CdcdxiRTWNy")]
    public void Known_hashes_are_recognised(string password, string hash)
    {
        Assert.True(Bcrypt.Verify(password, Encoding.ASCII.GetBytes(hash)));
        Assert.False(Bcrypt.Verify(password + "x", Encoding.ASCII.GetBytes(hash)));
    }

    [Theory]
    [InlineData("", true)]
    [InlineData("\U0001f511", true)]
    [InlineData("xyz\0", false)]
    public void A_shortened_password_has_the_same_result(string suffix, bool matches)
    {
        string start = new('x', Bcrypt.PasswordBytesMax);
        byte[] hash = Encoding.ASCII.GetBytes(Bcrypt.Hash(start, Bcrypt.CostMin));
        string password = start + suffix + new string('y', 1000);
        string shortened = Bcrypt.Shorten(password);
        Assert.InRange(shortened.Length, 1, Bcrypt.PasswordBytesMax + 2);
        Assert.Equal((matches, matches), (Bcrypt.Verify(password, hash), Bcrypt.Verify(shortened, hash)));
    }

    // Hashes from etcd 3.5.30 and from libcrypt. Existing data directories may contain libcrypt hashes.
    [Theory]
    [InlineData("secret", "$2a$04$jDN/s/p7fJUF8dy/o8v2iuZamOhG2102IJA11Gj4KvoVutR4K/Y6O", "$2a$04$EQn2nwZJx9OUmNvX0JIxh.Lxml0zilzzU/jS3tDnXAnPMfQIubPr2")]
    [InlineData("", "$2a$04$t8YcZ3xP3ter5zsctJr3ouzHNpw2kSKreHNBzwMk4tVDErRFcDI8G", "$2a$04$mkzCjEOuG2lDWYYM9ojvuew.M42WHEWJOvnA.d8kzIzee3LWNgSGW")]
    [InlineData("ütf-8 \U0001f511", "$2a$04$c00LIOitvtuqMbeDjt4fLeN5v/1CnuyEc0DEKz4.BWdifMGfT.dFq", "$2a$04$/5ccUhQfLpcvYiNyl21F5eDH8goN7shybBpNzkF9ZZ/wPR.7OfM9W")]
    [InlineData(
        "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx",
        "$2a$04$YMehBrRUB99VeGkM6NRBGusKCK8B9C/E8PX0oRNCaUv297N9RrIq.", "$2a$04$WYN2Y15lkKmXSX2pZ1uD5OItbWVlGSbjmLQMNefoKL6fHpiRonRYu")]
    public void Hashes_made_elsewhere_are_checked(string password, string ofEtcd, string ofLibcrypt)
    {
        foreach (string hash in new[] { ofEtcd, ofLibcrypt })
        {
            Assert.True(Bcrypt.Verify(password, Encoding.ASCII.GetBytes(hash)));
            Assert.True(Bcrypt.Verify(password, Encoding.ASCII.GetBytes("$2y$" + hash[4..])));
            Assert.False(Bcrypt.Verify("y" + password, Encoding.ASCII.GetBytes(hash)));
        }
    }

    [Fact]
    public void Hashes_of_every_password_length_have_the_standard_format()
    {
        var random = new Random(1);
        for (int length = 0; length <= Bcrypt.PasswordBytesMax + 2; length++)
        {
            char[] password = random.GetItems<char>("abcXYZ019 :", length);
            byte[] salt = new byte[16];
            random.NextBytes(salt);
            string standard = OpenBsdBCrypt.Generate("2a", password, salt, Bcrypt.CostMin);
            Assert.True(Bcrypt.Verify(new string(password), Encoding.ASCII.GetBytes(standard)), standard);
            string own = Bcrypt.Hash(new string(password), Bcrypt.CostMin);
            Assert.True(OpenBsdBCrypt.CheckPassword(own, password), own);
        }
    }

    [Fact]
    public void Bytes_that_are_not_utf8_are_hashed_as_they_are()
    {
        byte[] ofLibcrypt = "$2b$04$jDN/s/p7fJUF8dy/o8v2iuqwga/MuvPeY250N129o5B6NOohX2pvW"u8.ToArray();
        string password = RawText.Of([.. "caf"u8, 0xe9, 0xff]);
        foreach (byte[] hash in new[] { ofLibcrypt, Encoding.ASCII.GetBytes(Bcrypt.Hash(password, Bcrypt.CostMin)) })
        {
            Assert.True(Bcrypt.Verify(password, hash));
            Assert.False(Bcrypt.Verify(RawText.Of([.. "caf"u8, 0xe9, 0xfe]), hash));
            Assert.False(Bcrypt.Verify("caf\uFFFD\uFFFD", hash));
        }
    }

    [Fact]
    public async Task The_length_limit_counts_each_invalid_byte_once()
    {
        string password = RawText.Of([.. Enumerable.Repeat((byte)0xff, Bcrypt.PasswordBytesMax)]);
        string hash = await new Passwords(Bcrypt.CostMin).HashAsync(password, CancellationToken.None);
        Assert.True(Bcrypt.Verify(Bcrypt.Shorten(password + password), Encoding.ASCII.GetBytes(hash)));
        Assert.False(Bcrypt.Verify(password[1..], Encoding.ASCII.GetBytes(hash)));
    }

    [Theory]
    [InlineData("secret")]
    [InlineData("")]
    [InlineData("ütf-8 \U0001f511")]
    [InlineData("seventy-two bytes: 0123456789012345678901234567890123456789012345678901234")]
    public void A_hash_fits_its_password_only(string password)
    {
        string hash = Bcrypt.Hash(password[..Math.Min(72, password.Length)], Bcrypt.CostMin);
        Assert.StartsWith("$2a$04$", hash, StringComparison.Ordinal);
        Assert.NotEqual(hash, Bcrypt.Hash(password[..Math.Min(72, password.Length)], Bcrypt.CostMin));
        Assert.True(Bcrypt.Verify(password[..Math.Min(72, password.Length)], Encoding.ASCII.GetBytes(hash)));
        Assert.False(Bcrypt.Verify("other" + password, Encoding.ASCII.GetBytes(hash)));
    }

    [Theory]
    [InlineData("")]
    [InlineData("hash")]
    [InlineData("$2a$05$CCCCCCCCCCCCCCCCCCCCC.7uG0VCzI2bS7j6ymqJi9CdcdxiRTWN")]
    [InlineData("$2a$99$CCCCCCCCCCCCCCCCCCCCC.7uG0VCzI2bS7j6ymqJi9CdcdxiRTWNy")]
    [InlineData("$1a$05$CCCCCCCCCCCCCCCCCCCCC.7uG0VCzI2bS7j6ymqJi9CdcdxiRTWNy")]
    [InlineData("$2a$05$\u0001CCCCCCCCCCCCCCCCCCCC.7uG0VCzI2bS7j6ymqJi9CdcdxiRTWNy")]
    [InlineData("$2a$05$CCCCCCCCCCCCCCCCCCCCCC7uG0VCzI2bS7j6ymqJi9CdcdxiRTWNy")]
    [InlineData("$2a$05$CCCCCCCCCCCCCCCCCCCC= 7uG0VCzI2bS7j6ymqJi9CdcdxiRTWNy")]
    public void What_is_no_hash_fits_nothing(string hash) => Assert.False(Bcrypt.Verify("", Encoding.Latin1.GetBytes(hash)));

    [Theory]
    [InlineData("$2a$31$CCCCCCCCCCCCCCCCCCCCC.7uG0VCzI2bS7j6ymqJi9CdcdxiRTWNy", 4, 31)]
    [InlineData("$2b$17$CCCCCCCCCCCCCCCCCCCCC.7uG0VCzI2bS7j6ymqJi9CdcdxiRTWNy", 10, 17)]
    [InlineData("$2y$21$CCCCCCCCCCCCCCCCCCCCC.7uG0VCzI2bS7j6ymqJi9CdcdxiRTWNy", 20, 21)]
    public async Task A_hash_that_takes_hours_takes_no_place(string hash, int own, int cost)
    {
        var passwords = new Passwords(own);
        byte[] bytes = Encoding.ASCII.GetBytes(hash);
        Assert.Equal(cost, Bcrypt.CostOf(bytes));
        EtcdException refused = await Assert.ThrowsAsync<EtcdException>(
            () => passwords.VerifyAsync("client", "x", bytes, CancellationToken.None).WaitAsync(Deadline.Limit));
        Assert.Contains($"bcrypt cost {cost} would take too long", refused.Message, StringComparison.Ordinal);
        Assert.Throws<EtcdException>(() => passwords.RejectExpensiveHash(bytes));
        var same = new Passwords(cost);
        same.RejectExpensiveHash(bytes);
        passwords.RejectExpensiveHash(
            Encoding.ASCII.GetBytes("$2a$16$CCCCCCCCCCCCCCCCCCCCC.7uG0VCzI2bS7j6ymqJi9CdcdxiRTWNy"));
        passwords.RejectExpensiveHash("no hash"u8);
    }

    [Fact]
    public async Task Passwords_that_bcrypt_would_cut_are_refused()
    {
        var passwords = new Passwords(Bcrypt.CostMin);
        EtcdException tooLong = await Assert.ThrowsAsync<EtcdException>(() => passwords.HashAsync(new string('x', 73), CancellationToken.None));
        Assert.Equal("bcrypt: password length exceeds 72 bytes", tooLong.Message);
        await Assert.ThrowsAsync<EtcdException>(() => passwords.HashAsync("a\0b", CancellationToken.None));
        byte[] hash = Encoding.ASCII.GetBytes(await passwords.HashAsync("a", CancellationToken.None));
        Assert.True(await passwords.VerifyAsync("client", "a", hash, CancellationToken.None));
        Assert.False(await passwords.VerifyAsync("client", "a\0b", hash, CancellationToken.None));
        Assert.False(await passwords.VerifyAsync("client", "a\0a", hash, CancellationToken.None));
    }

    [Fact]
    public async Task A_thread_that_cannot_be_had_takes_no_place()
    {
        var threads = new FewThreads();
        var passwords = new Passwords(Bcrypt.CostMin, threads);
        for (int i = 0; i <= Environment.ProcessorCount; i++)
        {
            EtcdException refused = await Assert.ThrowsAsync<EtcdException>(() => passwords.HashAsync("a", CancellationToken.None).WaitAsync(Deadline.Limit));
            Assert.Equal("etcdserver: too many requests", refused.Message);
        }
        threads.AreThere = true;
        Assert.NotEmpty(await passwords.HashAsync("a", CancellationToken.None).WaitAsync(Deadline.Limit));
    }

    /// <summary>Simulates a system at its thread limit until <c>AreThere</c> is set.</summary>
    private sealed class FewThreads : TaskScheduler
    {
        public bool AreThere { get; set; }

        protected override void QueueTask(Task task)
        {
            if (!AreThere)
                throw new InsufficientMemoryException();
            new Thread(() => TryExecuteTask(task)).Start();
        }

        protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

        protected override IEnumerable<Task> GetScheduledTasks() => [];
    }
}
