/**
 * System call numbers for the Perl scripts, from Linux's syscall_64.tbl and, for Arm and RISC-V, asm-generic/unistd.h.
 */
const NUMBERS = {
  clock_gettime: { x64: 228, arm64: 113, riscv64: 113 },
  exit_group: { x64: 231, arm64: 94, riscv64: 94 },
  prctl: { x64: 157, arm64: 167, riscv64: 167 },
  prlimit64: { x64: 302, arm64: 261, riscv64: 261 },
  rt_sigprocmask: { x64: 14, arm64: 135, riscv64: 135 },
  signalfd4: { x64: 289, arm64: 74, riscv64: 74 },
  setsid: { x64: 112, arm64: 157, riscv64: 157 },
  setns: { x64: 308, arm64: 268, riscv64: 268 },
} as const satisfies Record<string, Partial<Record<NodeJS.Architecture, number>>>

/** Returns a system call's number, or undefined on an unsupported platform. */
export function systemCall(name: keyof typeof NUMBERS): number | undefined {
  const numbers: Partial<Record<NodeJS.Architecture, number>> = NUMBERS[name]
  return process.platform === 'linux' ? numbers[process.arch] : undefined
}
