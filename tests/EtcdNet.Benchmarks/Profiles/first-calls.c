// Preloaded into the native executable, tells which of its methods run. On SIGUSR2 each gets a breakpoint, which writes its address down and removes itself.
// ETCDNET_METHODS names a file with the addresses, ascending and 64 bits each; those that are called are appended to the file that ETCDNET_CALLED names. x64 only.
#define _GNU_SOURCE
#include <fcntl.h>
#include <link.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <ucontext.h>
#include <unistd.h>

enum { BREAKPOINT = 0xcc, PAGE = 4096 };

static uint8_t *image, *saved;
static const uint64_t *methods;
static size_t count;
static int called;

static void hit(int number, siginfo_t *info, void *context)
{
    uint64_t address = (uint8_t *)--((ucontext_t *)context)->uc_mcontext.gregs[REG_RIP] - image;
    image[address] = saved[address];
    if (write(called, &address, sizeof address) != sizeof address)
        abort();
}

static void arm(int number)
{
    uint64_t first = methods[0] & -(uint64_t)PAGE;
    if (mprotect(image + first, methods[count - 1] + 1 - first, PROT_READ | PROT_WRITE | PROT_EXEC) != 0)
        abort();
    for (size_t i = 0; i < count; i++)
        image[methods[i]] = BREAKPOINT;
}

__attribute__((constructor)) static void prepare(void)
{
    int list = open(getenv("ETCDNET_METHODS"), O_RDONLY);
    called = open(getenv("ETCDNET_CALLED"), O_WRONLY | O_CREAT | O_APPEND, 0600);
    if (list < 0 || called < 0)
        abort();
    count = lseek(list, 0, SEEK_END) / sizeof *methods;
    methods = mmap(NULL, count * sizeof *methods, PROT_READ, MAP_PRIVATE, list, 0);
    image = (uint8_t *)_r_debug.r_map->l_addr;
    saved = malloc(methods[count - 1] + 1);
    for (size_t i = 0; i < count; i++)
        saved[methods[i]] = image[methods[i]];
    struct sigaction action = { .sa_sigaction = hit, .sa_flags = SA_SIGINFO };
    sigfillset(&action.sa_mask);
    sigaction(SIGTRAP, &action, NULL);
    signal(SIGUSR2, arm);
}
