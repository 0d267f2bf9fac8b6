"""The names and versions of a machine with twenty sites."""

import hashlib
import json
from pathlib import Path
from typing import Any, Iterable

APPLICATIONS = ("admin-console", "billing-cloud", "booking-forms", "client-portal", "image-resizer", "marketing-www",
                "partner-store", "search-engine", "status-boards", "support-forum")
SITES = [f"{application}-{stage}" for application in APPLICATIONS for stage in ("canary", "public")]  # 20 characters each
JOBS = ("database-backup", "invoice-mailer", "queue-scheduler", "search-indexer", "sitemap-builder")
TAGS = {"role": "application", "zone": "eu-central-1a", "environment": "production"}
PASSING = {"command": "true", "interval": "1h", "timeout": "1m"}


def commit(site: str, release: int) -> str:
    return hashlib.sha1(f"{site} {release}".encode()).hexdigest()


def site_settings(snapshot: Path, sites: Iterable[str] = SITES, release: int = 1, proxies: bool = True) -> dict[str, Any]:
    """Returns the settings of an agent with a strict service for each site, and writes the versions file that a complete
    deploy of each would have left."""
    services: dict[str, Any] = {}
    versions: dict[str, str] = {}
    for site in sites:
        services[site] = {"strict": True, "check": PASSING}
        if proxies:
            services[f"{site}-proxy"] = {"check": PASSING}
        version = commit(site, release)
        versions |= {site: version, f"complete:{site}": version, f"stamp:{site}": str(1_700_000_000_000 + release)}
    Path(f"{snapshot}.versions").write_text(json.dumps(versions), "ascii")
    return {"snapshot_path": str(snapshot), "services": services, "tags": TAGS}
