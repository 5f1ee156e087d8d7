// Linked into the native executable in front of the runtime's GCEvent::Wait (ld --wrap). It takes the time-out off the one wait after which
// .NET ends its thread for background collections; BackgroundCollections.cs says why. With a runtime that has other names it does nothing.
#include <stdbool.h>
#include <stdint.h>

extern char start_event __asm__("_ZN3WKS7gc_heap15bgc_start_eventE") __attribute__((weak));
uint32_t __real__ZN7GCEvent4WaitEjb(void *event, uint32_t milliseconds, bool alertable) __attribute__((weak));

static int is_kept;

uint32_t __wrap__ZN7GCEvent4WaitEjb(void *event, uint32_t milliseconds, bool alertable)
{
    if (event == &start_event) {
        milliseconds = UINT32_MAX;
        __atomic_store_n(&is_kept, 1, __ATOMIC_RELAXED);
    }
    return __real__ZN7GCEvent4WaitEjb(event, milliseconds, alertable);
}

int etcdnet_is_gc_thread_kept(void)
{
    return __atomic_load_n(&is_kept, __ATOMIC_RELAXED);
}
