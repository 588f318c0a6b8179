"""What LiteLLM loads in place of its database. It runs in LiteLLM's process."""

import litellm
from litellm.proxy._types import UserAPIKeyAuth
from litellm.proxy.hooks.proxy_track_cost_callback import ProxyDBLogger

# LiteLLM's own callback replaces each reservation with the cost. It registers it only if it has a database.
spend_tracker = ProxyDBLogger()
litellm.logging_callback_manager.add_litellm_callback(spend_tracker)
litellm.logging_callback_manager.add_litellm_async_success_callback(spend_tracker)


async def authenticate(request: object, api_key: str) -> UserAPIKeyAuth:
    """Reads the budget from the key, which has the form `sk-DOLLARS-ANY`."""
    return UserAPIKeyAuth(api_key=api_key, max_budget=float(api_key.split("-")[1]))
