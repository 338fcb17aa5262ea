package contents

import (
	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata/policy"
)

// The routes about repositories, tags and images.
var (
	ListRepositories = api.Op[ListRepositoriesInput, api.List[Repository]]{ID: "listRepositories", Method: "GET", Path: "/repositories",
		Needs: api.NeedsRights, On: api.Filtered("project"), Summary: "Repositories that you may pull from, by name or in another order."}
	GetRepository = api.Op[InRepository, RepositoryDetails]{ID: "getRepository", Method: "GET", Path: "/repository", Needs: api.NeedsRights,
		On: api.May(policy.Pull, "repository"), Summary: "One repository, and what you may do there."}
	DescribeRepository = api.Op[DescribeRepositoryInput, RepositoryDetails]{ID: "describeRepository", Method: "PATCH", Path: "/repository",
		Needs: api.NeedsRights, On: api.May(policy.Push, "repository"), Audit: "repository describe",
		Summary: "Set or remove a repository's description and README. This requires the push permission."}
	GetReadme = api.Op[InRepository, Readme]{ID: "getReadme", Method: "GET", Path: "/repository/readme", Needs: api.NeedsRights,
		On: api.May(policy.Pull, "repository"), Summary: "A repository's README: the one that was set by hand, or else that of its main image."}
	DeleteRepository = api.Op[DeleteRepositoryInput, api.None]{ID: "deleteRepository", Method: "DELETE", Path: "/repository",
		Needs: api.NeedsRights, On: api.May(policy.Admin, "repository"), Audit: audit.EventDelete,
		Summary: "Delete a repository with everything in it. This requires the admin permission there, and no tag of it may be immutable."}
	ListTags = api.Op[ListTagsInput, api.List[Tag]]{ID: "listTags", Method: "GET", Path: "/tags", Needs: api.NeedsRights,
		On: api.May(policy.Pull, "repository"), Summary: "A repository's tags, with what they point at."}
	DeleteTag = api.Op[DeleteTagInput, api.None]{ID: "deleteTag", Method: "DELETE", Path: "/tag", Needs: api.NeedsRights,
		On: api.May(policy.Delete, "repository"), Audit: audit.EventDelete,
		Summary: "Delete a tag, but not its image. If-Match may say which digest it has to point at."}
	GetImage = api.Op[GetImageInput, Image]{ID: "getImage", Method: "GET", Path: "/image", Needs: api.NeedsRights,
		On:      api.May(policy.Pull, "repository"),
		Summary: "What an image is made of: platforms, and of each its config and layers. Of another artifact, its files and what they say."}
	DeleteImage = api.Op[DeleteImageInput, api.None]{ID: "deleteImage", Method: "DELETE", Path: "/image", Needs: api.NeedsRights,
		On: api.May(policy.Delete, "repository"), Audit: audit.EventDelete,
		Summary: "Delete an image with its tags, platforms and signatures. No index may list it."}
	DeleteAndReport = api.Op[DeleteAndReportInput, DeletionReport]{ID: "deleteAndReport", Method: "DELETE", Path: "/reference",
		Needs: api.NeedsRights, On: api.May(policy.Delete, "repository"), Audit: audit.EventDelete,
		Summary: "Delete a tag or an image as deleteTag and deleteImage do, and name every tag that goes, and what stays because something else needs it."}
	PlanDeletion = api.Op[PlanDeletionInput, DeletionPlan]{ID: "planDeletion", Method: "POST", Path: "/deletion/plan", Needs: api.NeedsRights,
		On: api.May(policy.Pull, "repository"), Audit: api.NoAudit,
		Summary: "What your deletions in a repository would take together, what would stay, and which would be refused. It changes nothing."}
	RunDeletion = api.Op[RunDeletionInput, DeletionPlan]{ID: "runDeletion", Method: "POST", Path: "/deletion", Needs: api.NeedsRights,
		On: api.May(policy.Delete, "repository"), Audit: audit.EventDelete,
		Summary: "Delete the tags and images of a plan together, and say what has gone. If it fails after some of them, repeat it."}
	ListUntaggedImages = api.Op[ListImagesInput, api.List[UntaggedImage]]{ID: "listUntaggedImages", Method: "GET", Path: "/images/untagged",
		Needs: api.NeedsRights, On: api.May(policy.Pull, "repository"),
		Summary: "Images that no tag names, no index lists, and no subject keeps. A page may be short, and yet have a next one."}
	ListManifests = api.Op[ListImagesInput, api.List[StoredManifest]]{ID: "listManifests", Method: "GET", Path: "/manifests",
		Needs: api.NeedsRights, On: api.May(policy.Pull, "repository"), Summary: "All manifests of a repository, with their tags and where they came from."}
	ListDeletedImages = api.Op[ListImagesInput, api.List[UntaggedImage]]{ID: "listDeletedImages", Method: "GET", Path: "/images/deleted",
		Needs: api.NeedsRights, On: api.May(policy.Pull, "repository"), Summary: "Deleted images that history keeps."}
	GetTagHistory = api.Op[GetTagHistoryInput, api.List[TagChange]]{ID: "getTagHistory", Method: "GET", Path: "/tag/history",
		Needs: api.NeedsRights, On: api.May(policy.Pull, "repository"), Summary: "What became of a tag, the newest change first."}
	RestoreTag = api.Op[RestoreTagInput, Restored]{ID: "restoreTag", Method: "POST", Path: "/tag/restore", Needs: api.NeedsRights,
		On: api.May(policy.Push, "repository"), Audit: audit.EventPush,
		Summary: "Point a tag at an image of its history, by default the previous one. This requires the push permission. If-Match may say " +
			"where it has to point now."}
	RestoreImage = api.Op[RestoreImageInput, Restored]{ID: "restoreImage", Method: "POST", Path: "/image/restore", Needs: api.NeedsRights,
		On: api.May(policy.Push, "repository"), Audit: audit.EventPush,
		Summary: "Bring back a deleted image, without a tag. This requires the push permission."}
	RestoreRepository = api.Op[InRepository, RestoredRepository]{ID: "restoreRepository", Method: "POST", Path: "/repository/restore",
		Needs: api.NeedsRights, On: api.May(policy.Push, "repository"), Audit: audit.EventPush,
		Summary: "Bring back a deleted repository. This requires the push permission."}
	DeleteHistory = api.Op[InRepository, api.None]{ID: "deleteHistory", Method: "DELETE", Path: "/history", Needs: api.NeedsRights,
		On: api.May(policy.Admin, "repository"), Audit: audit.EventDelete,
		Summary: "Drop the deleted images of a repository for good, and nothing that can be pulled. This requires the admin permission there."}
	GetUsage = api.Op[InScope, Usage]{ID: "getUsage", Method: "GET", Path: "/usage", Needs: api.NeedsRights,
		On: api.Require("name", pullsUnlessPrefix), Summary: "What a repository or a prefix holds, and how much it is used."}
	ListUsage = api.Op[ListUsageInput, api.List[Usage]]{ID: "listUsage", Method: "GET", Path: "/usage/below", Needs: api.NeedsRights,
		On: api.Filtered("name"), Summary: "The usage of the repositories and prefixes right below a prefix, as far as you may pull from them."}
	GetUntaggedUsage = api.Op[InScope, UntaggedUsage]{ID: "getUntaggedUsage", Method: "GET", Path: "/usage/untagged", Needs: api.NeedsRights,
		On:      api.Require("name", pullsUnlessPrefix),
		Summary: "What the untagged images take that stay without a rule, since somebody has tagged or pulled them, as far as you may pull them."}
	ListReferrers = api.Op[ListReferrersInput, api.List[Referrer]]{ID: "listReferrers", Method: "GET", Path: "/referrers",
		Needs: api.NeedsRights, On: api.May(policy.Pull, "repository"),
		Summary: "What refers to an image: signatures, SBOMs, attestations and others, also by the tags of older clients."}
	CompareImages = api.Op[CompareImagesInput, Difference]{ID: "compareImages", Method: "GET", Path: "/difference", Needs: api.NeedsRights,
		On:      api.May(policy.Pull, "from-repository").And(api.May(policy.Pull, "repository")),
		Summary: "How two images differ, platform by platform."}
	ResolveName = api.Op[ResolveNameInput, api.ResolvedName]{ID: "resolveName", Method: "GET", Path: "/name", Needs: api.NeedsRights,
		On: api.Filtered(""), Summary: "What a name means here that may begin with a host. The parameter repository of other routes takes the result."}
	Search = api.Op[SearchInput, Found]{ID: "search", Method: "GET", Path: "/search", Needs: api.NeedsRights, On: api.Filtered("project"),
		Summary: "Find repositories by a part of their name or description, tags by a part of theirs (also as REPOSITORY:TEXT or " +
			"PROJECT:TEXT), and images by the prefix of a digest: the image's own digest as REPOSITORY@TEXT, or the digest of its config " +
			"or of a layer in any repository."}
)
