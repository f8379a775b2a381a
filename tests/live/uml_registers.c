/* Preloaded into linux.uml (LD_PRELOAD) on a CPU whose extended registers do not fit its buffer.
 *
 * linux.uml 6.1 stores 2,696 bytes of a process's extended state, but a CPU with AMX has 11,008. The host allows a partial
 * read but refuses a partial write (xstateregs_set in Linux), so the guest's first process dies with SIGSEGV. This library
 * fills the rest of each write with the current values. Those are the AMX registers, which the guests do not use.
 */
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <elf.h>
#include <stdarg.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/types.h>
#include <sys/uio.h>

#ifndef NT_X86_XSTATE
#define NT_X86_XSTATE 0x202
#endif

typedef long (*ptrace_t)(int, pid_t, void *, void *);

long ptrace(enum __ptrace_request request, ...)
{
    static ptrace_t real;
    /* Not on the stack: a thread of its kernel has 16 KiB. It has one processor, so no other call comes between. */
    static char all[1 << 16] __attribute__((aligned(64)));
    struct iovec *given, whole = { all, sizeof all };
    va_list rest;
    pid_t pid;
    void *address, *data;

    if (real == NULL)
        real = (ptrace_t)dlsym(RTLD_NEXT, "ptrace");
    va_start(rest, request);
    pid = va_arg(rest, pid_t);
    address = va_arg(rest, void *);
    data = va_arg(rest, void *);
    va_end(rest);
    if (request != PTRACE_SETREGSET || (long)address != NT_X86_XSTATE)
        return real(request, pid, address, data);
    given = data;
    if (real(PTRACE_GETREGSET, pid, address, &whole) < 0)
        return -1;
    if (given->iov_len < whole.iov_len)
        memcpy(all, given->iov_base, given->iov_len);
    else
        whole = *given;
    return real(PTRACE_SETREGSET, pid, address, &whole);
}
