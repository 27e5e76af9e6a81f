/** A standard `fetch` bound to one daemon or node. The host in the URL is ignored. */
export type Fetch = (input: string | URL | Request, init?: RequestInit) => Promise<Response>
