// Requests to the server. Every failure comes back as { problem }, as bad input does.

export const start = await (await fetch("api/start")).json();

const problem = (message) => ({ problem: { message } });
export const TOO_LARGE = `the builder's limit is ${start.maxBytes / 2 ** 20} MiB; use gangsched run for more`;

export async function ask(action, request) {
  const body = new Blob([JSON.stringify(request)], { type: "application/json" });
  if (body.size > start.maxBytes) return problem(TOO_LARGE);
  try {
    const response = await fetch(`api/${action}`, { method: "POST", body });
    return response.ok ? await response.json() : problem(await response.text());
  } catch {
    const message =
      "the server does not answer; start gangsched builder again, and reload. Your edits are in the address";
    return { problem: { message, isOfServer: true } };
  }
}
