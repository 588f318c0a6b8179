// Calls the admin API, which alone decides what the user may see and do.

import { queryString } from "./location.js";

/**
 * A value of the admin API. Its schema is in `/admin/v1/openapi.json`.
 * @typedef {any} Json
 */

/**
 * `key` is set only while there is no quorum to store a login. Neither key survives a reload.
 * @type {{caller: Json, key: string, clientKey: string}}
 */
export const session = { caller: null, key: "", clientKey: "" };

export class ApiError extends Error {
  /** @param {number} status @param {string} message @param {string} [code] */
  constructor(status, message, code) {
    super(message);
    this.status = status;
    this.code = code;
  }
}

/** @type {(error: unknown, ...statuses: number[]) => boolean} */
export const hasStatus = (error, ...statuses) => error instanceof ApiError && statuses.includes(error.status);

/** @type {(permission: string) => boolean} */
export const can = (permission) => session.caller.permissions.includes(permission);

/** @type {(route: string) => boolean} */
export const mayUse = (route) =>
  !Array.isArray(session.caller.allowed_models) || session.caller.allowed_models.includes(route);

/**
 * Builds a path in which every value is one segment.
 * @type {(parts: TemplateStringsArray, ...values: (string | number)[]) => string}
 */
export const path = (parts, ...values) => String.raw(parts, ...values.map(encodeURIComponent));

/**
 * Returns a successful response, whose body may still be arriving.
 * @type {(method: string, path: string, body?: Json, options?: {reason?: string, signal?: AbortSignal}) => Promise<Response>}
 */
export async function send(method, path, body, { reason = "", signal } = {}) {
  const headers = Object.entries({
    "content-type": "application/json",
    authorization: session.key && `Bearer ${session.key}`,
    "x-quorate-csrf": session.caller?.csrf_token,
    "x-quorate-role": sessionStorage.getItem("role"),
    // A header holds bytes, which the API reads as UTF-8.
    "x-quorate-reason": String.fromCharCode(...new TextEncoder().encode(reason)),
  }).filter(([, value]) => value);
  const response = await fetch(`../admin/v1${path}`, { method, headers, body: JSON.stringify(body), signal }).catch(
    () => {
      throw new ApiError(0, "This node does not respond. Every other node serves the console too.");
    },
  );
  const warning = response.headers.get("x-quorate-warning");
  if (warning) dispatchEvent(new CustomEvent("api-warning", { detail: warning }));
  if (response.ok) return response;
  const { error } = await response.json().catch(() => ({}));
  throw new ApiError(response.status, error?.message ?? `The server responded with ${response.status}.`, error?.code);
}

/** @type {(method: string, path: string, body?: Json, reason?: string) => Promise<Json>} */
export async function call(method, path, body, reason) {
  const response = await send(method, path, body, { reason });
  return response.headers.get("content-type")?.includes("json") ? response.json() : response.blob();
}

/**
 * Reads. Without a quorum it reads this node's own copy, which a banner points out.
 * @type {(path: string, query?: import("./location.js").Query) => Promise<Json>}
 */
export const get = (path, query = {}) =>
  call("GET", path + queryString({ ...query, consistency: !session.caller.has_quorum && "local" }));

/** @type {(path: string, query?: import("./location.js").Query) => Promise<Json[]>} */
export const items = async (path, query) => (await get(path, query)).items;

/**
 * Reads a request's record, which appears a moment after its response.
 * @type {(id: string) => Promise<Json>}
 */
export async function recordOf(id) {
  for (let delayMs = 100; ; delayMs *= 2) {
    try {
      return await get(path`/requests/${id}`);
    } catch (error) {
      if (!hasStatus(error, 404) || delayMs > 2000) throw error;
      await new Promise((resolve) => setTimeout(resolve, delayMs));
    }
  }
}

/**
 * Returns the names of the routes that the user's keys may use. Prefixes come last, and end with `*`.
 * @returns {Promise<string[]>}
 */
export async function usableRoutes() {
  const routes = (await items("/routes", { limit: 1000 })).filter(({ name }) => mayUse(name));
  return routes
    .sort((a, b) => a.prefix - b.prefix)
    .map(({ name, prefix }) => (prefix && name !== "*" ? `${name}*` : name));
}
