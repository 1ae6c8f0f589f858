/* Hides what a processor can do from the libraries of one process, so that they run as on another:

       cc -shared -fPIC -O2 -o mask.so cpuid_mask.c
       LD_PRELOAD=./mask.so CPUID_HIDE="avx512 vnni" python3 ...

   The kernel can make the instruction that asks the processor fail. Each failure comes here, where
   the processor is asked after all, and the hidden bits are taken out of its answer. */

#define _GNU_SOURCE
#include <cpuid.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <ucontext.h>
#include <unistd.h>

#define ARCH_SET_CPUID 0x1012 /* of arch_prctl(2); 0 lets the instruction fail */
#define BIT(n) (1u << (n))

static int hide_avx512, hide_vnni;

static long let_ask(int allowed) {
    return syscall(SYS_arch_prctl, ARCH_SET_CPUID, (unsigned long)allowed);
}

/* Intel's manual, volume 2A, CPUID: leaf 7 tells of vector instructions. */
static void hide(uint32_t leaf, uint32_t part, uint32_t *a, uint32_t *b, uint32_t *c, uint32_t *d) {
    if (leaf != 7)
        return;
    if (hide_avx512 && part == 0) {
        *b &= ~(BIT(16) | BIT(17) | BIT(21) | BIT(26) | BIT(27) | BIT(28) | BIT(30) | BIT(31));
        *c &= ~(BIT(1) | BIT(6) | BIT(11) | BIT(12) | BIT(14));
        *d &= ~(BIT(2) | BIT(3) | BIT(8) | BIT(23));
    }
    if (hide_avx512 && part == 1) {
        *a &= ~BIT(5);
        *d &= ~BIT(19);
    }
    if (hide_vnni && part == 0) {
        *c &= ~BIT(11);
    }
    if (hide_vnni && part == 1) {
        *a &= ~BIT(4);
        *d &= ~(BIT(4) | BIT(5) | BIT(10));
    }
    if ((hide_avx512 || hide_vnni) && part == 0)
        *d &= ~(BIT(22) | BIT(24) | BIT(25)); /* AMX */
}

static void answer(int number, siginfo_t *info, void *context) {
    greg_t *at = ((ucontext_t *)context)->uc_mcontext.gregs;
    const uint8_t *code = (const uint8_t *)at[REG_RIP];
    uint32_t a, b, c, d;
    (void)info;
    if (code[0] != 0x0f || code[1] != 0xa2) { /* a fault like any other: it comes again, and ends */
        signal(number, SIG_DFL);
        return;
    }
    let_ask(1);
    __cpuid_count((uint32_t)at[REG_RAX], (uint32_t)at[REG_RCX], a, b, c, d);
    let_ask(0);
    hide((uint32_t)at[REG_RAX], (uint32_t)at[REG_RCX], &a, &b, &c, &d);
    at[REG_RAX] = a;
    at[REG_RBX] = b;
    at[REG_RCX] = c;
    at[REG_RDX] = d;
    at[REG_RIP] += 2;
}

__attribute__((constructor)) static void begin(void) {
    const char *wanted = getenv("CPUID_HIDE");
    struct sigaction action;
    if (wanted == NULL)
        return;
    hide_avx512 = strstr(wanted, "avx512") != NULL;
    hide_vnni = strstr(wanted, "vnni") != NULL;
    memset(&action, 0, sizeof action);
    action.sa_sigaction = answer;
    action.sa_flags = SA_SIGINFO | SA_NODEFER;
    sigaction(SIGSEGV, &action, NULL);
    if (let_ask(0) != 0)
        fputs("This processor hides nothing.\n", stderr);
}
