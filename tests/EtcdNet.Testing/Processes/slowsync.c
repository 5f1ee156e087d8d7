/* slowsync CONTROL PROGRAM [ARGUMENT...] becomes PROGRAM, with a child process that can delay its fsync and fdatasync
   calls. The file CONTROL holds "MILLISECONDS PREFIX", and the delay applies to paths with that prefix. Unlike a
   preloaded library, a seccomp filter also works for Go programs; unlike strace, it slows no other system call. */
#define _GNU_SOURCE
#include <limits.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

struct held_call { __u64 id; int milliseconds; };

static int listener;

static void resume(__u64 id)
{
    struct seccomp_notif_resp response = { .id = id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE };
    ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &response);
}

static void *resume_later(void *argument)
{
    struct held_call *call = argument;
    usleep(call->milliseconds * 1000);
    resume(call->id);
    free(call);
    return NULL;
}

static int delay_of(const struct seccomp_notif *call, const char *control)
{
    char prefix[4096], link[64], path[PATH_MAX] = "";
    int milliseconds;
    FILE *file = fopen(control, "r");
    if (!file)
        return 0;
    int fields = fscanf(file, "%d %4095[^\n]", &milliseconds, prefix);
    fclose(file);
    snprintf(link, sizeof link, "/proc/%u/fd/%d", call->pid, (int)call->data.args[0]);
    if (fields != 2 || readlink(link, path, sizeof path - 1) < 0)
        return 0;
    return strncmp(path, prefix, strlen(prefix)) == 0 ? milliseconds : 0;
}

static void supervise(const char *control)
{
    for (;;) {
        struct seccomp_notif call = { 0 };
        if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0)
            continue;
        int milliseconds = delay_of(&call, control);
        if (milliseconds == 0) {
            resume(call.id);
            continue;
        }
        pthread_t thread;
        struct held_call *held = malloc(sizeof *held);
        *held = (struct held_call){ call.id, milliseconds };
        if (pthread_create(&thread, NULL, resume_later, held) != 0)
            abort();
        pthread_detach(thread);
    }
}

int main(int count, char **arguments)
{
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
    };
    struct sock_fprog filter = { sizeof steps / sizeof *steps, steps };
    if (count < 3)
        return 2;
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &filter);
    pid_t server = getpid(), child = listener < 0 ? -1 : fork();
    if (child == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (getppid() != server)
            return 0;
        supervise(arguments[1]);
    }
    if (child > 0)
        execvp(arguments[2], arguments + 2);
    perror("slowsync");
    return 1;
}
