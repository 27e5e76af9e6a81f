export const MEASURED: Readonly<Record<string, readonly { nodes: number; timeMs: number; memoryBytes: number }[]>> = {}
