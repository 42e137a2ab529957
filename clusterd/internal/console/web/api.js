/** Fetches a route of the JSON API. The error of a refused request has its HTTP status. */
export async function get(path, timeoutMs = 15000) {
  // The base leaves out any credentials in the address bar, which fetch would reject.
  const response = await fetch(new URL(`v1/${path}`, location.origin + location.pathname), { signal: AbortSignal.timeout(timeoutMs) });
  if (!response.ok) throw Object.assign(new Error((await response.text()).trim()), { status: response.status });
  return response.json();
}
