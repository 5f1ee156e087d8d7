/* Usage: slowdisk FILE PROGRAM [ARGUMENT...]
   Executes the program on a disk with a fixed latency: each fsync and fdatasync takes the number of milliseconds in
   FILE, and flushes nothing. Unlike a preloaded library, a seccomp filter also applies to Go programs.
   With the variable HANGING_THREAD, the disk is unchanged. Instead, the thread of that name hangs in its next futex
   call once FILE holds a number other than 0. */
#define _GNU_SOURCE
#include <err.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

static unsigned latency(const char *path)
{
    FILE *file = fopen(path, "r");
    unsigned milliseconds = 0;
    if (file && fscanf(file, "%u", &milliseconds) != 1)
        milliseconds = 0;
    if (file)
        fclose(file);
    return milliseconds;
}

static int is_named(unsigned thread, const char *name)
{
    char text[64];
    snprintf(text, sizeof text, "/proc/%u/comm", thread);
    FILE *file = fopen(text, "r");
    if (!file)
        return 0;
    int matches = fscanf(file, "%63s", text) == 1 && strcmp(text, name) == 0;
    fclose(file);
    return matches;
}

static void serve(int listener, const char *path, const char *thread)
{
    for (;;) {
        struct seccomp_notif call = {0};
        if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0)
            continue;
        if (thread) {
            struct seccomp_notif_resp proceed = {.id = call.id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
            if (!latency(path) || !is_named(call.pid, thread))
                ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &proceed);
            continue;
        }
        /* Read the file again and again, so that a lower latency also releases a call that is waiting. */
        for (unsigned waited = 0; waited < latency(path); waited += 10)
            usleep(10000);
        struct seccomp_notif_resp result = {.id = call.id};
        ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &result);
    }
}

int main(int count, char **arguments)
{
    const char *thread = getenv("HANGING_THREAD");
    struct sock_filter rules[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, thread ? SYS_futex : SYS_fsync, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, thread ? SYS_futex : SYS_fdatasync, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
    };
    struct sock_fprog filter = {sizeof rules / sizeof rules[0], rules};
    if (count < 3)
        errx(2, "usage: slowdisk FILE PROGRAM [ARGUMENT...]");
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    int listener = (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &filter);
    if (listener < 0)
        err(1, "seccomp");
    pid_t parent = getpid(), child = fork();
    if (child < 0)
        err(1, "fork");
    if (child == 0) {
        /* The child serves the calls, so that the program keeps the process ID. It exits with the program. */
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (getppid() == parent)
            serve(listener, arguments[1], thread);
        return 0;
    }
    execv(arguments[2], arguments + 2);
    err(1, "%s", arguments[2]);
}
